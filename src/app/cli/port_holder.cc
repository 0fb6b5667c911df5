#include "cli/port_holder.h"

#include "cli/console.h"
#include "os/address.h"

#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <sstream>

namespace weir::cli {
namespace {

constexpr const char* listening = "0A";  // TCP_LISTEN, as /proc/net/tcp writes it

// An address as /proc/net/tcp and tcp6 write it: each 32 bits as a number of this machine.
std::string proc_address(const std::string& host) {
    std::array<std::uint32_t, 4> words{};
    const bool is_v6 = host.find(':') != std::string::npos;
    const std::string text = host == "localhost" ? "127.0.0.1" : host;
    if (::inet_pton(is_v6 ? AF_INET6 : AF_INET, text.c_str(), words.data()) != 1) return {};
    std::string out;
    for (std::size_t i = 0; i < (is_v6 ? 4 : 1); ++i) {
        std::array<char, 9> digits{};
        std::snprintf(digits.data(), digits.size(), "%08X", words[i]);
        out += digits.data();
    }
    return out;
}

bool is_any(const std::string& address) {
    return address.find_first_not_of('0') == std::string::npos;
}

// "socket:[4711]", the name of the listener's descriptor; "" there is none.
std::string listener_on(const std::string& address, std::uint16_t port) {
    std::array<char, 5> port_text{};
    std::snprintf(port_text.data(), port_text.size(), "%04X", port);
    for (const char* table : {"/proc/net/tcp", "/proc/net/tcp6"}) {
        std::ifstream file(table);
        std::string line;
        std::getline(file, line);  // what the columns are
        while (std::getline(file, line)) {
            std::istringstream fields(line);
            std::string number, local, remote, state, queues, timer, retries, user, timeouts, inode;
            fields >> number >> local >> remote >> state >> queues >> timer >> retries >> user >> timeouts >> inode;
            const std::size_t colon = std::min(local.find(':'), local.size());
            const std::string host = local.substr(0, colon);
            const bool is_there = is_any(host) || is_any(address) || host == address;
            if (state == listening && is_there && local.substr(colon) == concat(":", port_text.data()))
                return "socket:[" + inode + "]";
        }
    }
    return {};
}

bool has_open(const std::filesystem::path& process, const std::string& socket) {
    std::error_code failure;
    for (std::filesystem::directory_iterator at(process / "fd", failure), end; !failure && at != end;
         at.increment(failure)) {
        std::error_code ignored;
        if (std::filesystem::read_symlink(at->path(), ignored) == socket) return true;
    }
    return false;
}

}  // namespace

std::string port_holder(const std::string& listen) {
    const Result<os::HostPort> wanted = os::parse_host_port(listen);
    if (!wanted) return {};
    const std::string socket = listener_on(proc_address(wanted.value().host), wanted.value().port);
    if (socket.empty()) return {};
    std::error_code failure;
    for (std::filesystem::directory_iterator at("/proc", failure), end; !failure && at != end; at.increment(failure)) {
        const std::string pid = at->path().filename().string();
        if (pid.find_first_not_of("0123456789") != std::string::npos || !has_open(at->path(), socket)) continue;
        std::string name;
        std::getline(std::ifstream(at->path() / "comm"), name);
        return concat(printable(name), " (pid ", pid, ")");
    }
    return {};
}

}  // namespace weir::cli
