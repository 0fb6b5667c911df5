#include "cli/exit_code.h"

namespace weir::cli {

Exit exit_of(Errc code) {
    switch (code) {
        case Errc::invalid_argument:
        case Errc::too_large:
        case Errc::overloaded:
        case Errc::unsupported:
        case Errc::io:
            return Exit::failed;
        case Errc::not_found:
            return Exit::not_found;
        case Errc::already_exists:
        case Errc::conflict:
        case Errc::not_leader:
        case Errc::recovering:
        case Errc::building:
            return Exit::conflict;
        case Errc::disk_full:
        case Errc::corrupt:
            return Exit::disk;
        case Errc::timed_out:
        case Errc::deadline:
            return Exit::timeout;
        case Errc::unauthorised:
        case Errc::forbidden:
            return Exit::unauthorised;
        case Errc::cancelled:
            return Exit::interrupted;
        case Errc::shutting_down:
            return Exit::unreachable;
    }
    return Exit::failed;
}

const char* exit_codes_text() {
    return "Exit codes of every command\n"
           "\n"
           "    0  ok\n"
           "    1  failed\n"
           "    2  usage or configuration\n"
           "    3  cannot reach the server\n"
           "    4  not authorised\n"
           "    5  not found\n"
           "    6  conflict, or no quorum\n"
           "    7  partial success (produce: events were rejected; sql: rows are missing;\n"
           "       apply: a dry run found changes)\n"
           "   74  disk error, or disk full\n"
           "  124  timeout: the outcome may be unknown\n"
           "  130  interrupted (Ctrl-C)\n";
}

}  // namespace weir::cli
