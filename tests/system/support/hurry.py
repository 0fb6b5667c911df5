"""The clock of tests that are marked `hurried`: while such a test waits, the timers of its servers run faster.

Only the program's own monotonic clock moves, and only between two polls. The time of day stays true, and so do the
clocks of libraries and of other programs. A cluster would take each step for a lost leader, so it suits single nodes.
"""
import ctypes
import mmap
import os
import tempfile
import time
from collections.abc import Callable

from support import harness

SOURCE = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <link.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>
static int (*real)(clockid_t, struct timespec*);
static const volatile long* skipped_seconds;
static size_t code_begin, code_size;
static int note_code(struct dl_phdr_info* program, size_t size, void* unused) {
    for (const ElfW(Phdr)* part = program->dlpi_phdr; part < program->dlpi_phdr + program->dlpi_phnum; part++)
        if (part->p_type == PT_LOAD && (part->p_flags & PF_X))
            code_begin = program->dlpi_addr + part->p_vaddr, code_size = part->p_memsz;
    return 1;  // The first object is the program.
}
__attribute__((constructor)) static void map_the_clock(void) {
    const int fd = open(CLOCK_FILE, O_RDONLY);
    if (fd < 0) return;
    skipped_seconds = mmap(NULL, sizeof(long), PROT_READ, MAP_SHARED, fd, 0);
    close(fd);
    dl_iterate_phdr(note_code, NULL);
}
int clock_gettime(clockid_t clock, struct timespec* out) {
    if (real == NULL) real = dlsym(RTLD_NEXT, "clock_gettime");
    const int failed = real(clock, out);
    if (clock == CLOCK_MONOTONIC && (size_t)__builtin_return_address(0) - code_begin < code_size)
        out->tv_sec += *skipped_seconds;
    return failed;
}
"""


def seconds_until(condition: Callable[[], object], what: str, begun: float) -> float:
    """By the clock of the hurried servers. `begun` is a time.monotonic() since which no wait has hurried them.

    A busy machine only makes the result larger, so a test can assert that something does not happen too early.
    """
    skip, skipped = harness.ON_LONG_WAIT, []
    harness.ON_LONG_WAIT = skip and (lambda: skipped.append(skip()))
    try:
        harness.wait_for(condition, what, 5 * harness.PATIENCE)
    finally:
        harness.ON_LONG_WAIT = skip
    return time.monotonic() - begun + len(skipped)


def hurry() -> None:
    """Holds for the servers that this process starts from now on."""
    folder = tempfile.mkdtemp(dir=harness.RUN_FOLDER)
    path = os.path.join(folder, "clock")
    with open(path, "w+b") as file:
        file.truncate(ctypes.sizeof(ctypes.c_long))
        skipped_seconds = ctypes.c_long.from_buffer(mmap.mmap(file.fileno(), 0))

    def skip_a_second() -> None:
        skipped_seconds.value += 1

    harness.SERVER_ENV["LD_PRELOAD"] = harness.preloaded(folder, f'#define CLOCK_FILE "{path}"' + SOURCE)
    harness.ON_LONG_WAIT = skip_a_second
