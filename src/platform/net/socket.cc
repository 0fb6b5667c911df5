#include "net/socket.h"

#include <cerrno>
#include <cstring>
#include <net/if.h>
#include <netinet/in.h>
#include <string>
#include <sys/socket.h>

namespace weir::net {
namespace {

constexpr int udp_socket_bytes = 4 << 20;  // the kernel grants at most net.core.rmem_max
constexpr int port_attempts_max = 20;

Error cannot_listen(const os::HostPort& address, int type, int number) {
    std::string why =
        concat("cannot listen on ", type == SOCK_DGRAM ? "UDP " : "", address.text(), ": ", std::strerror(number));
    if (number == EADDRINUSE) why += "; stop the program that has this port, or choose another";
    if (number == EACCES) why += "; ports below 1024 need privileges, so choose another, such as 5514";
    return Error{Errc::io, why, number};
}

// Sets the port of `address` if it was 0.
Result<Socket> bound_socket(os::HostPort& address, int type) {
    os::SocketAddress where;
    const std::size_t zone = address.host.find(':') != std::string::npos ? address.host.find('%') : std::string::npos;
    if (!os::parse_literal({address.host.substr(0, zone), address.port}, where))
        return make_error(Errc::invalid_argument, address.host, " is not an IP address");
    if (zone != std::string::npos)  // as in fe80::1%eth0
        reinterpret_cast<sockaddr_in6*>(&where.bytes)->sin6_scope_id = ::if_nametoindex(&address.host[zone + 1]);
    Socket socket(::socket(where.bytes.ss_family, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const int fd = socket.descriptor(), on = 1, off = 0;
    if (fd < 0) return cannot_listen(address, type, errno);
    if (where.bytes.ss_family == AF_INET6) (void)::setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    // For UDP, SO_REUSEADDR would let another program bind the port and take its datagrams.
    if (type == SOCK_STREAM) (void)::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (type == SOCK_DGRAM) (void)::setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &udp_socket_bytes, sizeof udp_socket_bytes);
    if (::bind(fd, where.get(), where.size) != 0 || (type == SOCK_STREAM && ::listen(fd, listen_backlog) != 0) ||
        ::getsockname(fd, reinterpret_cast<sockaddr*>(&where.bytes), &where.size) != 0)
        return cannot_listen(address, type, errno);
    address.port = where.host_port().port;
    return socket;
}

}  // namespace

Result<Bound> bind_port(const os::HostPort& address, bool takes_udp) {
    for (int attempt = 1;; ++attempt) {
        os::HostPort real = address;
        Socket tcp = TRY(bound_socket(real, SOCK_STREAM));
        Result<Socket> udp = takes_udp ? bound_socket(real, SOCK_DGRAM) : Result<Socket>(Socket());
        if (udp) return Bound{real, std::move(tcp), std::move(udp).value()};
        // A port that the kernel chose for TCP can be taken for UDP.
        if (address.port != 0 || attempt == port_attempts_max) return udp.error();
    }
}

}  // namespace weir::net
