// Calls into the client libraries of other systems. Their shared libraries bring forty more (Kerberos, LDAP, ICU),
// which every start of `weir` would have to load. So a process opens one only when it needs it. The packages
// link archives instead (WEIR_LINKS_CLIENTS), which cost nothing until they are called.
#pragma once

#include "base/check.h"
#include "base/result.h"

#include <dlfcn.h>

namespace weir::os {

// CLIENT(PQexec)(connection, text)
#ifdef WEIR_LINKS_CLIENTS
#define CLIENT(name) (::name)

inline Status load_client(const char* /*file*/, const char* /*package*/) {
    return {};
}
#else
#define CLIENT(name)                                                                                               \
    ([] {                                                                                                          \
        static const auto client_symbol = reinterpret_cast<decltype(&::name)>(::weir::os::client_function(#name)); \
        return client_symbol;                                                                                      \
    }())

// Before the first CLIENT() of that library. Errors: io, which names the package to install.
inline Status load_client(const char* file, const char* package) {
    if (::dlopen(file, RTLD_NOW | RTLD_GLOBAL) != nullptr) return {};
    return make_error(Errc::io, ::dlerror(), "; install the package ", package);
}

inline void* client_function(const char* name) {
    void* const function = ::dlsym(RTLD_DEFAULT, name);
    CHECK(function != nullptr);  // the library's major version is in the name of its file
    return function;
}
#endif

}  // namespace weir::os
