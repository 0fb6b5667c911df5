// Makes the portable program resolve host names through /etc/hosts and DNS only. Its static glibc would otherwise
// follow the machine's nsswitch.conf and load modules that were built for another glibc, which crashes it.
#include <nss.h>

namespace {

[[gnu::constructor]] void use_built_in_name_services() {
    __nss_configure_lookup("hosts", "files dns");
    for (const char* database : {"passwd", "group", "services"})
        __nss_configure_lookup(database, "files");
}

}  // namespace
