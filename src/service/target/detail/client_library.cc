#include "target/detail/client_library.h"

#include "base/check.h"

#include <dlfcn.h>
#include <string>

namespace weir::target {

#ifdef WEIR_LINKS_CLIENTS

Status load_client(const char* /*file*/, const char* /*package*/) {
    return {};
}

#else

Status load_client(const char* file, const char* package) {
    if (::dlopen(file, RTLD_NOW | RTLD_GLOBAL) != nullptr) return {};
    return Error{Errc::io, std::string(::dlerror()) + "; install the package " + package};
}

void* client_function(const char* name) {
    void* const function = ::dlsym(RTLD_DEFAULT, name);
    CHECK(function != nullptr);  // the library's major version is in the name of its file
    return function;
}

#endif

}  // namespace weir::target
