# The .rpm. deploy/pack has installed the files into the folder `tree`, and defines the gannet_* macros.
# The scripts do what those in debian/ do.
%global __os_install_post %{nil}
%global _build_id_links none
%global _build_name_fmt %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm
%global _binary_payload w3.xzdio
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: gannet
Version: %{gannet_version}
Release: 1
Summary: %{gannet_summary}
License: Apache-2.0
Requires(pre): /usr/sbin/useradd
Recommends: ca-certificates tzdata

%description
%{gannet_description}

%install
cp -a %{tree}/. %{buildroot}
install -d %{buildroot}/var/lib/gannet

%files
/usr/bin/*
/usr/sbin/*
/usr/lib/systemd/system/*
/usr/lib/sysusers.d/*
/usr/share/bash-completion/completions/*
/usr/share/zsh/site-functions/*
/usr/share/gannet
%doc /usr/share/doc/gannet
%doc /usr/share/man/man?/*
# The config files hold passwords.
%dir %attr(0750, root, gannet) /etc/gannet
%config(noreplace) /etc/gannet/*
%dir %attr(0750, gannet, gannet) /var/lib/gannet

%pre
getent passwd gannet >/dev/null ||
    useradd --system --user-group --home-dir /var/lib/gannet --no-create-home --shell /usr/sbin/nologin gannet

%post
# A first installation does not start the service: a node that has run alone cannot join a cluster.
[ "$1" != 1 ] || echo "Edit /etc/gannet/gannet.conf, then start Gannet: systemctl enable --now gannet"
[ -d /run/systemd/system ] || exit 0
systemctl --system daemon-reload || true
systemctl is-active --quiet gannet.service || exit 0
if ! gannet-check-service; then
    echo "The new version refuses the settings of gannet.service, so the old one keeps running." >&2
    echo "Correct them, then run: systemctl restart gannet" >&2
    exit 1
fi
systemctl try-restart gannet.service || true

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl disable --now gannet-backup.timer gannet-backup-follow.service gannet.service || true
fi

%postun
[ ! -d /run/systemd/system ] || systemctl --system daemon-reload || true
