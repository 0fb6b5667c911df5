// What the clients of HTTP and of mail share of libcurl. Owner: the thread of the transfer.
#pragma once

#include "base/result.h"
#include "connection/outbound.h"
#include "os/client_library.h"

#include <curl/curl.h>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace weir::connection {

// Before the first call of libcurl; any thread. Errors: io.
Status load_curl();

// Sets the options of one transfer, and keeps the first error.
struct CurlOptions {
    CURL* handle;
    CURLcode outcome = CURLE_OK;

    template <class T>
    void set(CURLoption option, T value) {
        if (outcome == CURLE_OK) outcome = CLIENT(curl_easy_setopt)(handle, option, value);
    }
    void trust(const std::string& ca_file);  // "": the system's certificates
};

using CurlList = std::unique_ptr<curl_slist, void (*)(curl_slist*)>;
CurlList curl_list_of(const std::vector<std::string>& items);

// Opens the sockets of a transfer. With `outbound`, libcurl gets one only for an address that is allowed. So what is
// checked is the address that it connects to, whatever it has made of the name.
class CheckedSockets {
  public:
    // `outbound` outlives it.
    CheckedSockets(const std::optional<Outbound>& outbound, os::HostPort server)
        : outbound_(outbound), server_(std::move(server)) {}

    // This object must outlive the transfer. Errors: io, if the server's name cannot be allowed.
    Status install(CurlOptions& options);
    int opened() const { return opened_; }
    Status refusal() const;  // an error if addresses were tried, and none was allowed

  private:
    static curl_socket_t on_socket(void* self, curlsocktype purpose, curl_sockaddr* wanted);

    const std::optional<Outbound>& outbound_;
    const os::HostPort server_;
    std::string refused_;  // why the first address was refused
    int opened_ = 0;
};

}  // namespace weir::connection
