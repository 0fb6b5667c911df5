#include "http/live/ws_handshake.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "http/detail/media_type.h"
#include "os/digest.h"

namespace weir::http {
namespace {

constexpr std::string_view guid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
constexpr std::string_view protocol = "weir";
constexpr std::string_view key_prefix = "weir.key.";

// Whether it is one of the comma-separated elements, in any case.
bool has_element(std::string_view list, std::string_view wanted) {
    while (!list.empty())
        if (same_text(trimmed(take_item(list, ',')), wanted)) return true;
    return false;
}

// 16 bytes in base64.
bool is_nonce(std::string_view key) {
    if (key.size() != 24 || !key.ends_with("==")) return false;
    const auto bytes = bytes_of_base64(key.substr(0, 22));
    return bytes && bytes->size() == 16;
}

Answer refusal(int status, std::string code, std::string detail, const std::string& headers) {
    return answer_of({.status = status, .code = std::move(code), .detail = std::move(detail), .headers = headers});
}

}  // namespace

std::optional<Answer> refuse_upgrade(const RequestHead& head) {
    if (!has_element(head.upgrade, "websocket"))
        return refusal(426, "upgrade_required", "this route needs a WebSocket: connect with ws:// or wss://",
                       "Upgrade: websocket\r\n");
    if (head.http10 || head.method != "GET" || !has_element(head.connection, "upgrade"))
        return refusal(400, "bad_request", "a WebSocket begins with GET in HTTP/1.1 and Connection: Upgrade", "");
    if (head.ws_version != "13")
        return refusal(426, "upgrade_required", "only WebSocket version 13 is supported",
                       "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n");
    if (!is_nonce(head.ws_key)) return refusal(400, "bad_request", "Sec-WebSocket-Key must be 16 bytes in base64", "");
    return std::nullopt;
}

std::string accept_upgrade(const RequestHead& head, std::string_view date) {
    std::string out = "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n";
    append_all(out, "Sec-WebSocket-Accept: ", ws_accept_of(head.ws_key), "\r\nDate: ", date, "\r\n");
    for (std::string_view offered = head.ws_protocols; !offered.empty();)
        if (trimmed(take_item(offered, ',')) == protocol) return out + "Sec-WebSocket-Protocol: weir\r\n\r\n";
    return out + "\r\n";
}

std::optional<std::string> key_of_protocols(std::string_view protocols) {
    while (!protocols.empty()) {
        const std::string_view offered = trimmed(take_item(protocols, ','));
        if (offered.starts_with(key_prefix)) return bytes_of_base64(offered.substr(key_prefix.size()));
    }
    return std::nullopt;
}

std::string ws_accept_of(std::string_view key) {
    const auto digest = os::sha1(concat(key, guid));
    return to_base64({reinterpret_cast<const char*>(digest.data()), digest.size()});
}

}  // namespace weir::http
