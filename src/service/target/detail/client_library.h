// Calls into libpq, libmongoc and librdkafka. Their shared libraries bring forty more (Kerberos, LDAP, ICU, curl),
// which every start of `weir` would have to load. So a connector's process opens the one that it needs. The packages
// link archives instead (WEIR_LINKS_CLIENTS), which cost nothing until they are called.
#pragma once

#include "base/result.h"

namespace weir::target {

// Before the first CLIENT() of that library. Errors: io, which names the package to install.
Status load_client(const char* file, const char* package);
void* client_function(const char* name);

}  // namespace weir::target

// CLIENT(PQexec)(connection, text)
#ifdef WEIR_LINKS_CLIENTS
#define CLIENT(name) (::name)
#else
#define CLIENT(name)                                                                                                   \
    ([] {                                                                                                              \
        static const auto client_symbol = reinterpret_cast<decltype(&::name)>(::weir::target::client_function(#name)); \
        return client_symbol;                                                                                          \
    }())
#endif
