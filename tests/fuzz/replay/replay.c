/* replay.c - runs a fuzz target on each file that the command line names, without libFuzzer. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

/* The buffer has the file's exact size, so that the sanitizer notices a read beyond the input. */
static int replay(const char *path)
{
    FILE *file = fopen(path, "rb");
    if (file == NULL) return 1;
    struct stat status;
    int failed = fstat(fileno(file), &status) != 0;
    size_t bytes = failed ? 0 : (size_t)status.st_size;
    uint8_t *data = malloc(bytes == 0 ? 1 : bytes);
    failed |= data == NULL || fread(data, 1, bytes, file) != bytes;
    (void)fclose(file);
    if (!failed) LLVMFuzzerTestOneInput(data, bytes);
    free(data);
    return failed;
}

int main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        (void)fprintf(stderr, "%s\n", argv[i]);
        if (replay(argv[i]) != 0) {
            perror(argv[i]);
            return 1;
        }
    }
    return argc > 1 ? 0 : 1;
}
