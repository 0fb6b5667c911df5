#include "connection/detail/curl.h"

#include "connection/environment.h"
#include "tls/system_bundle.h"

#include <algorithm>
#include <cstring>

namespace weir::connection {

Status load_curl() {
    TRY(os::load_client("libcurl.so.4", "libcurl4"));
    static const CURLcode started = CLIENT(curl_global_init)(CURL_GLOBAL_DEFAULT);
    return started == CURLE_OK ? Status() : Error{Errc::io, "libcurl cannot be initialised"};
}

void CurlOptions::trust(const std::string& ca_file) {
    set(CURLOPT_SSLVERSION, static_cast<long>(CURL_SSLVERSION_TLSv1_2));
    // Unlike OpenSSL, libcurl does not read these two variables.
    std::string file = ca_file.empty() ? tls::system_bundle() : ca_file;
    if (file.empty()) file = process_variable("SSL_CERT_FILE");
    const std::string folder = ca_file.empty() ? process_variable("SSL_CERT_DIR") : "";
    if (!file.empty()) set(CURLOPT_CAINFO, file.c_str());
    set(CURLOPT_CAPATH, folder.empty() ? nullptr : folder.c_str());
}

CurlList curl_list_of(const std::vector<std::string>& items) {
    CurlList list(nullptr, CLIENT(curl_slist_free_all));
    for (const std::string& item : items) {
        list.reset(CLIENT(curl_slist_append)(list.release(), item.c_str()));
        CHECK(list != nullptr);  // there is no memory
    }
    return list;
}

Status CheckedSockets::install(CurlOptions& options) {
    if (const Status allowed = outbound_ ? check_host(*outbound_, server_) : Status(); !allowed)
        return Error{Errc::io, allowed.error().detail};
    options.set(CURLOPT_OPENSOCKETFUNCTION, &CheckedSockets::on_socket);
    options.set(CURLOPT_OPENSOCKETDATA, this);
    return {};
}

Status CheckedSockets::refusal() const {
    return opened_ > 0 || refused_.empty() ? Status() : Error{Errc::io, refused_};
}

curl_socket_t CheckedSockets::on_socket(void* self, curlsocktype /*purpose*/, curl_sockaddr* wanted) {
    auto& sockets = *static_cast<CheckedSockets*>(self);
    if (sockets.outbound_) {
        os::SocketAddress address;
        address.size = std::min<socklen_t>(wanted->addrlen, sizeof address.bytes);
        std::memcpy(&address.bytes, &wanted->addr, address.size);
        if (const Status allowed = check_address(*sockets.outbound_, sockets.server_, address); !allowed) {
            if (sockets.refused_.empty()) sockets.refused_ = allowed.error().detail;
            return CURL_SOCKET_BAD;
        }
    }
    sockets.opened_++;
    return ::socket(wanted->family, wanted->socktype | SOCK_CLOEXEC, wanted->protocol);
}

}  // namespace weir::connection
