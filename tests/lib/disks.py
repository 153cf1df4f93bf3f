"""disks - small file systems that somebody else's file fills up, or that stand still."""
import os
import subprocess

FILLER = "filler"


def fill(folder, leave=0):
    """Takes what is left in the folder's file system but so many bytes; again: what came free since."""
    with open(os.path.join(folder, FILLER), "ab") as f:
        while True:
            s = os.statvfs(folder)
            take = s.f_bavail * s.f_frsize - leave
            while take > 0:
                try:
                    os.posix_fallocate(f.fileno(), os.fstat(f.fileno()).st_size, take)
                    break
                except OSError:  # somebody was faster, or the file system needs some for itself
                    take //= 2
            if take <= 0:
                return


def free(folder):
    os.unlink(os.path.join(folder, FILLER))


class SmallDisk:
    """A folder with a limit; not mounted where this user may not."""

    def __init__(self, folder, size="64m"):
        self.folder = folder
        os.makedirs(folder, exist_ok=True)
        self.mounted = os.geteuid() == 0 and subprocess.run(
            ["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", folder],
            stderr=subprocess.DEVNULL, check=False).returncode == 0

    def thaw(self):
        """It never hangs."""

    def unmount(self):
        if self.mounted:
            subprocess.run(["umount", "-l", self.folder], check=False)


class HangingDisk:
    """A folder whose writes wait while it is frozen; not mounted where this user may not."""

    def __init__(self, folder, size="1G", image=None, kind="ext4"):
        self.folder = folder
        os.makedirs(folder, exist_ok=True)
        image = image or folder + ".img"
        self.mounted = os.geteuid() == 0 and all(
            subprocess.run(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=False).returncode == 0
            for command in (["truncate", "-s", size, image], [f"mkfs.{kind}", "-q", image],
                            ["mount", "-o", "loop", image, folder]))

    def freeze(self):
        subprocess.run(["fsfreeze", "-f", self.folder], check=True)

    def thaw(self):
        subprocess.run(["fsfreeze", "-u", self.folder], check=False, stderr=subprocess.DEVNULL)

    def unmount(self):
        if self.mounted:
            self.thaw()
            subprocess.run(["umount", "-l", self.folder], check=False)
