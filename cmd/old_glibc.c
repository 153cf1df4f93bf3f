/* old_glibc.c - replaces the functions that would tie the release binary to glibc 2.36.
 *
 * Debian 12's static libstdc++, libgcc and libevent call them, and glibc 2.34 (RHEL 9) has none.
 * The linker's --wrap sends the calls here (deploy/cmake/libraries.cmake). */
#include <dlfcn.h>
#include <errno.h>
#include <link.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/random.h>

uint32_t old_glibc_random(void) __asm__("__wrap_arc4random");
void old_glibc_random_bytes(void *out, size_t bytes) __asm__("__wrap_arc4random_buf");
int old_glibc_find_object(void *address,
                          struct dl_find_object *out) __asm__("__wrap__dl_find_object");

/* Serves std::random_device. Like glibc's function, it aborts if the kernel gives no bytes. */
uint32_t old_glibc_random(void)
{
    uint32_t value = 0;
    while (getrandom(&value, sizeof value, 0) != sizeof value) {
        if (errno != EINTR) abort();
    }
    return value;
}

void old_glibc_random_bytes(void *out, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        ((uint8_t *)out)[i] = (uint8_t)old_glibc_random();
    }
}

struct search {
    uintptr_t address;
    uintptr_t unwind_table; /* Of the object that was visited last; 0 if it has none. */
};

/* Returns 1, which stops the iteration, if the object contains the address. */
static int visit_object(struct dl_phdr_info *object, size_t bytes, void *ctx)
{
    (void)bytes;
    struct search *search = ctx;
    bool contains = false;
    search->unwind_table = 0;
    for (size_t i = 0; i < object->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &object->dlpi_phdr[i];
        uintptr_t start = object->dlpi_addr + segment->p_vaddr;
        if (segment->p_type == PT_GNU_EH_FRAME) search->unwind_table = start;
        if (segment->p_type == PT_LOAD && search->address - start < segment->p_memsz) {
            contains = true;
        }
    }
    return contains;
}

/* Finds the unwind table for an address of code, for C++ exceptions. Sets only `dlfo_eh_frame`,
 * which is all that libgcc reads on amd64 and arm64. Returns -1 if no object has the address. */
int old_glibc_find_object(void *address, struct dl_find_object *out)
{
    struct search search = {.address = (uintptr_t)address};
    if (dl_iterate_phdr(visit_object, &search) == 0) return -1;
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): the loader gives addresses as integers */
    *out = (struct dl_find_object){.dlfo_eh_frame = (void *)search.unwind_table};
    return 0;
}
