#include "os/service_manager.h"

#include "base/number_text.h"

#include <cstddef>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include <utility>

namespace weir::os {

ServiceManager::ServiceManager(std::string notify_socket, std::string_view watchdog_us, std::string_view watchdog_pid)
    : notify_socket_(std::move(notify_socket)) {
    // A process that inherited the variables from the one that is watched has nothing to say.
    const bool is_for_us = watchdog_pid.empty() || number_from<std::int64_t>(watchdog_pid).value_or(0) == ::getpid();
    if (!notify_socket_.empty() && is_for_us) watchdog_ms_ = number_from<std::int64_t>(watchdog_us).value_or(0) / 1000;
}

bool ServiceManager::tell(std::string_view lines) const {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    const bool is_abstract = notify_socket_.starts_with('@');  // such an address begins with a zero byte
    if ((!is_abstract && !notify_socket_.starts_with('/')) || notify_socket_.size() >= sizeof address.sun_path)
        return false;
    notify_socket_.copy(address.sun_path, notify_socket_.size());
    if (is_abstract) address.sun_path[0] = '\0';
    const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return false;
    const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + notify_socket_.size());
    const ssize_t sent = ::sendto(fd, lines.data(), lines.size(), MSG_DONTWAIT | MSG_NOSIGNAL,
                                  reinterpret_cast<const sockaddr*>(&address), length);
    ::close(fd);
    return sent == static_cast<ssize_t>(lines.size());
}

}  // namespace weir::os
