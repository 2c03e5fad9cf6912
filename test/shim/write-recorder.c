/*
 * A preloaded library that records how a process changes and flushes the files below
 * HOLDFAST_RECORD_ROOT. It appends to the file HOLDFAST_RECORD_TRACE, which many processes may
 * share; test/power-cut/trace.ts describes the format. A mutex joins each call to its record, so
 * the trace has the order in which the kernel saw the calls.
 *
 * If the file named like the trace with .kill behind it holds a pattern of fnmatch, the process
 * kills itself just before it would flush a path that matches.
 *
 * A recorded process reads a random boot id, so whoever opens its files later seems to have
 * rebooted. Never used outside tests.
 */
#define _GNU_SOURCE
#undef _FORTIFY_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { CREATE = 1, MKDIR, LINK, RENAME, REMOVE, WRITE, WRITE_FLUSHED, RESIZE, FLUSH, MAP };

struct header {
  uint32_t payload_bytes, kind;
  uint64_t inode, offset;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static const char *root;
static char kill_file[PATH_MAX];
static int trace = -1;

/* The function that this one stands in front of. */
#define NEXT(name) \
  static __typeof__(&name) next; \
  if (next == NULL) next = (__typeof__(next))dlsym(RTLD_NEXT, #name)

__attribute__((constructor)) static void start(void) {
  const char *file = getenv("HOLDFAST_RECORD_TRACE");
  if (file == NULL) return;
  trace = syscall(SYS_openat, AT_FDCWD, file, O_WRONLY | O_APPEND | O_CLOEXEC);
  if (trace < 0) abort();
  snprintf(kill_file, sizeof kill_file, "%s.kill", file);
  root = getenv("HOLDFAST_RECORD_ROOT");
}

/* One write to a file in append mode, which the kernel does not interleave with another. */
static void record(int kind, uint64_t inode, uint64_t offset, const void *payload, size_t bytes) {
  struct header header = {bytes, kind, inode, offset};
  struct iovec parts[] = {{&header, sizeof header}, {(void *)payload, bytes}};
  if (syscall(SYS_writev, trace, parts, 2) != (long)(sizeof header + bytes)) abort();
}

/* A file or name that a call is about. `path` is relative to the root. */
struct target {
  int is_recorded;
  char path[PATH_MAX];
  struct stat status;
};

static void place(struct target *target, const char *absolute) {
  size_t length = strlen(root);
  target->is_recorded = strncmp(absolute, root, length) == 0 && absolute[length] == '/';
  if (target->is_recorded) strcpy(target->path, absolute + length + 1);
}

/* Takes the mutex if the descriptor's file is recorded. */
static void begin_descriptor(struct target *target, int descriptor) {
  char link[64], path[PATH_MAX];
  target->is_recorded = 0;
  if (root == NULL || syscall(SYS_fstat, descriptor, &target->status) != 0) return;
  if (!S_ISREG(target->status.st_mode) && !S_ISDIR(target->status.st_mode)) return;
  snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
  ssize_t count = readlink(link, path, sizeof path - 1);
  path[count > 0 ? count : 0] = '\0';
  place(target, path);
  if (target->is_recorded) pthread_mutex_lock(&mutex);
}

static void resolve(struct target *target, int directory, const char *name) {
  char whole[2 * PATH_MAX], real[2 * PATH_MAX];
  target->is_recorded = 0;
  if (root == NULL || strlen(name) >= PATH_MAX) return;
  if (name[0] == '/') snprintf(whole, sizeof whole, "/.%s", name);
  else if (directory == AT_FDCWD) snprintf(whole, sizeof whole, "./%s", name);
  else snprintf(whole, sizeof whole, "/proc/self/fd/%d/%s", directory, name);
  for (size_t end = strlen(whole); whole[end - 1] == '/';) whole[--end] = '\0';
  char *slash = strrchr(whole, '/');
  if (slash == NULL) return;
  *slash = '\0';
  if (realpath(whole, real) == NULL) return;
  *slash = '/';
  if (strlen(real) + strlen(slash) < PATH_MAX) place(target, strcat(real, slash));
}

/* Takes the mutex if the name is recorded. */
static void begin_name(struct target *target, int directory, const char *name) {
  resolve(target, directory, name);
  if (target->is_recorded) pthread_mutex_lock(&mutex);
}

static long end(const struct target *target, long result) {
  if (target->is_recorded) pthread_mutex_unlock(&mutex);
  return result;
}

static void record_name(int kind, const struct target *target, uint64_t inode) {
  if (target->is_recorded) record(kind, inode, 0, target->path, strlen(target->path));
}

/* 0 if there is no such file. */
static uint64_t inode_at(int directory, const char *name) {
  struct stat status;
  return syscall(SYS_newfstatat, directory, name, &status, 0) == 0 ? status.st_ino : 0;
}

static int open_recorded(int directory, const char *name, int flags, mode_t mode) {
  struct target target = {0};
  if (root != NULL && strcmp(name, "/proc/sys/kernel/random/boot_id") == 0) {
    name = "/proc/sys/kernel/random/uuid"; /* LMDB accepts only a file of procfs */
  }
  if ((flags & (O_CREAT | O_TRUNC)) != 0) begin_name(&target, directory, name);
  uint64_t before = target.is_recorded ? inode_at(directory, name) : 0;
  int result = syscall(SYS_openat, directory, name, flags, mode);
  if (target.is_recorded && result >= 0) {
    if (before == 0) record_name(CREATE, &target, inode_at(directory, name));
    else if ((flags & O_TRUNC) != 0) record(RESIZE, before, 0, NULL, 0);
  }
  return end(&target, result);
}

#define OPEN(directory) \
  va_list rest; \
  va_start(rest, flags); \
  int has_mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE; \
  mode_t mode = has_mode ? va_arg(rest, mode_t) : 0; \
  va_end(rest); \
  return open_recorded(directory, name, flags, mode)

int open(const char *name, int flags, ...) { OPEN(AT_FDCWD); }
int open64(const char *name, int flags, ...) { OPEN(AT_FDCWD); }
int openat(int directory, const char *name, int flags, ...) { OPEN(directory); }
int openat64(int directory, const char *name, int flags, ...) { OPEN(directory); }

int mkdirat(int directory, const char *name, mode_t mode) {
  struct target target;
  begin_name(&target, directory, name);
  int result = syscall(SYS_mkdirat, directory, name, mode);
  if (result == 0) record_name(MKDIR, &target, inode_at(directory, name));
  return end(&target, result);
}

int mkdir(const char *name, mode_t mode) { return mkdirat(AT_FDCWD, name, mode); }

char *mkdtemp(char *name) {
  NEXT(mkdtemp);
  struct target target;
  if (next(name) == NULL) return NULL;
  begin_name(&target, AT_FDCWD, name);
  record_name(MKDIR, &target, inode_at(AT_FDCWD, name));
  end(&target, 0);
  return name;
}

int unlinkat(int directory, const char *name, int flags) {
  struct target target;
  begin_name(&target, directory, name);
  int result = syscall(SYS_unlinkat, directory, name, flags);
  if (result == 0) record_name(REMOVE, &target, 0);
  return end(&target, result);
}

int unlink(const char *name) { return unlinkat(AT_FDCWD, name, 0); }
int rmdir(const char *name) { return unlinkat(AT_FDCWD, name, AT_REMOVEDIR); }
int remove(const char *name) { return unlink(name) == 0 ? 0 : errno == EISDIR ? rmdir(name) : -1; }

/* A source outside the root is recorded as an empty path, which the reader rejects. */
static int name_again(int kind, int from_in, const char *from, int to_in, const char *to, int flags) {
  struct target source, target;
  char both[2 * PATH_MAX];
  resolve(&source, from_in, from);
  begin_name(&target, to_in, to);
  int result = syscall(kind == LINK ? SYS_linkat : SYS_renameat2, from_in, from, to_in, to, flags);
  if (target.is_recorded && result == 0) {
    const char *old = source.is_recorded ? source.path : "";
    record(kind, 0, 0, both, snprintf(both, sizeof both, "%s%c%s", target.path, '\0', old));
  }
  return end(&target, result);
}

int link(const char *from, const char *to) {
  return name_again(LINK, AT_FDCWD, from, AT_FDCWD, to, 0);
}
int linkat(int from_in, const char *from, int to_in, const char *to, int flags) {
  return name_again(LINK, from_in, from, to_in, to, flags);
}
int rename(const char *from, const char *to) {
  return name_again(RENAME, AT_FDCWD, from, AT_FDCWD, to, 0);
}
int renameat(int from_in, const char *from, int to_in, const char *to) {
  return name_again(RENAME, from_in, from, to_in, to, 0);
}

/* Records the first `written` bytes of `parts`. An offset of -1 stands for the file's position. */
static ssize_t end_write(const struct target *target, int descriptor, const struct iovec *parts,
                         off_t offset, ssize_t written) {
  if (!target->is_recorded || written <= 0) return end(target, written);
  char *bytes = malloc(written);
  if (bytes == NULL) abort();
  for (size_t done = 0; done < (size_t)written; parts++) {
    size_t count = parts->iov_len < written - done ? parts->iov_len : written - done;
    memcpy(bytes + done, parts->iov_base, count);
    done += count;
  }
  if (offset < 0) offset = lseek(descriptor, 0, SEEK_CUR) - written;
  record(WRITE, target->status.st_ino, offset, bytes, written);
  free(bytes);
  /* Two records, because power can fail during the call. O_SYNC contains the bit of O_DSYNC. */
  int is_flushed = (fcntl(descriptor, F_GETFL) & O_DSYNC) != 0;
  if (is_flushed) record(WRITE_FLUSHED, target->status.st_ino, 0, NULL, 0);
  return end(target, written);
}

#define WRITES(name, parts, offset, ...) \
  NEXT(name); \
  struct target target; \
  begin_descriptor(&target, descriptor); \
  return end_write(&target, descriptor, parts, offset, next(descriptor, __VA_ARGS__))
#define ONE_PART (&(struct iovec){(void *)bytes, count})

ssize_t write(int descriptor, const void *bytes, size_t count) {
  WRITES(write, ONE_PART, -1, bytes, count);
}
ssize_t pwrite(int descriptor, const void *bytes, size_t count, off_t offset) {
  WRITES(pwrite, ONE_PART, offset, bytes, count, offset);
}
ssize_t pwrite64(int descriptor, const void *bytes, size_t count, off64_t offset) {
  WRITES(pwrite64, ONE_PART, offset, bytes, count, offset);
}
ssize_t writev(int descriptor, const struct iovec *parts, int count) {
  WRITES(writev, parts, -1, parts, count);
}
ssize_t pwritev(int descriptor, const struct iovec *parts, int count, off_t offset) {
  WRITES(pwritev, parts, offset, parts, count, offset);
}
ssize_t pwritev64(int descriptor, const struct iovec *parts, int count, off64_t offset) {
  WRITES(pwritev64, parts, offset, parts, count, offset);
}

#define RESIZES(name, ...) \
  NEXT(name); \
  struct target target; \
  begin_descriptor(&target, descriptor); \
  int result = next(descriptor, __VA_ARGS__); \
  if (target.is_recorded && result == 0 && syscall(SYS_fstat, descriptor, &target.status) == 0) { \
    record(RESIZE, target.status.st_ino, target.status.st_size, NULL, 0); \
  } \
  return end(&target, result)

int ftruncate(int descriptor, off_t size) { RESIZES(ftruncate, size); }
int ftruncate64(int descriptor, off64_t size) { RESIZES(ftruncate64, size); }
int fallocate(int descriptor, int mode, off_t at, off_t size) { RESIZES(fallocate, mode, at, size); }
int fallocate64(int descriptor, int mode, off64_t at, off64_t size) {
  RESIZES(fallocate64, mode, at, size);
}
int posix_fallocate(int descriptor, off_t at, off_t size) { RESIZES(posix_fallocate, at, size); }
int posix_fallocate64(int descriptor, off64_t at, off64_t size) {
  RESIZES(posix_fallocate64, at, size);
}

/* The caller has the mutex, so no other thread is between a call and its record. */
static void die_if_asked(const char *path) {
  char pattern[PATH_MAX];
  int descriptor = syscall(SYS_openat, AT_FDCWD, kill_file, O_RDONLY | O_CLOEXEC);
  if (descriptor < 0) return;
  ssize_t count = read(descriptor, pattern, sizeof pattern - 1);
  close(descriptor);
  pattern[count > 0 ? count : 0] = '\0';
  if (fnmatch(pattern, path, FNM_PATHNAME) != 0) return;
  syscall(SYS_unlinkat, AT_FDCWD, kill_file, 0);
  raise(SIGKILL);
}

static int flush(int call, int descriptor) {
  struct target target;
  begin_descriptor(&target, descriptor);
  if (target.is_recorded) die_if_asked(target.path);
  int result = syscall(call, descriptor);
  if (target.is_recorded && result == 0) record(FLUSH, target.status.st_ino, 0, NULL, 0);
  return end(&target, result);
}

int fsync(int descriptor) { return flush(SYS_fsync, descriptor); }
int fdatasync(int descriptor) { return flush(SYS_fdatasync, descriptor); }

/* Stores into a shared mapping cannot be seen, so the reader is told which files have one. */
void *mmap(void *address, size_t bytes, int protection, int flags, int descriptor, off_t offset) {
  if ((protection & PROT_WRITE) != 0 && (flags & MAP_SHARED) != 0 && descriptor >= 0) {
    struct target target;
    begin_descriptor(&target, descriptor);
    if (target.is_recorded) record_name(MAP, &target, target.status.st_ino);
    end(&target, 0);
  }
  return (void *)syscall(SYS_mmap, address, bytes, protection, flags, descriptor, offset);
}

void *mmap64(void *address, size_t bytes, int protection, int flags, int descriptor, off64_t at) {
  return mmap(address, bytes, protection, flags, descriptor, at);
}

/* A thread of low priority that is starved while it has the mutex would stall all the others. */
int setpriority(__priority_which_t which, id_t who, int priority) {
  NEXT(setpriority);
  return root == NULL ? next(which, who, priority) : 0;
}

int nice(int increment) {
  NEXT(nice);
  return root == NULL ? next(increment) : next(0);
}
