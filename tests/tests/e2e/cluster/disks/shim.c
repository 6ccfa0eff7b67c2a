/* LD_PRELOAD shim that injects disk faults into a daemon.
 *
 * STROWGER_FAULT names a file; while it exists, its first word selects the fault for the
 * store's write-ahead log (*.log files under a directory named store):
 *   eio    writes and syncs fail with EIO
 *   hang   syncs block while the file exists
 *   slow   syncs take 1.2 s
 *   torn   the next write is cut in half, and the process is killed
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>
#include <unistd.h>

static int read_fault(char *mode, size_t size) {
    const char *path = getenv("STROWGER_FAULT");
    FILE *file = path ? fopen(path, "r") : NULL;
    if (!file)
        return 0;
    int read = fgets(mode, (int)size, file) != NULL;
    fclose(file);
    return read;
}

static int is_log(int fd) {
    char link[64], name[4096];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, name, sizeof name - 1);
    if (length < 4)
        return 0;
    name[length] = 0;
    return strstr(name, "/store/") && strcmp(name + length - 4, ".log") == 0;
}

/* Returns 0 to proceed, or -1 with errno set. A torn write kills the process. */
static int fault(int fd, const void *data, size_t size) {
    char mode[16] = "";
    if (!is_log(fd) || !read_fault(mode, sizeof mode))
        return 0;
    if (strncmp(mode, "eio", 3) == 0) {
        errno = EIO;
        return -1;
    }
    if (!data && strncmp(mode, "slow", 4) == 0)
        usleep(1200000);
    while (!data && strncmp(mode, "hang", 4) == 0) {
        usleep(20000);
        if (!read_fault(mode, sizeof mode))
            return 0;
    }
    if (strncmp(mode, "torn", 4) == 0 && data && size > 1) {
        ssize_t (*real)(int, const void *, size_t) = dlsym(RTLD_NEXT, "write");
        real(fd, data, size / 2);
        kill(getpid(), SIGKILL);
    }
    return 0;
}

ssize_t write(int fd, const void *data, size_t size) {
    ssize_t (*real)(int, const void *, size_t) = dlsym(RTLD_NEXT, "write");
    return fault(fd, data, size) ? -1 : real(fd, data, size);
}

int fdatasync(int fd) {
    int (*real)(int) = dlsym(RTLD_NEXT, "fdatasync");
    return fault(fd, NULL, 0) ? -1 : real(fd);
}

int fsync(int fd) {
    int (*real)(int) = dlsym(RTLD_NEXT, "fsync");
    return fault(fd, NULL, 0) ? -1 : real(fd);
}
