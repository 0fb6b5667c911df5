#include "http/live/ws_handshake.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "http/detail/media_type.h"
#include "os/digest.h"

#include <algorithm>

namespace weir::http {
namespace {

constexpr std::string_view guid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
constexpr std::string_view protocol = "weir";
constexpr std::string_view key_prefix = "weir.key.";

// Whether one of the comma-separated elements fits.
template <class Fits>
bool any_element(std::string_view list, Fits fits) {
    while (true) {
        const std::size_t comma = std::min(list.find(','), list.size());
        if (fits(trimmed(list.substr(0, comma)))) return true;
        if (comma == list.size()) return false;
        list.remove_prefix(comma + 1);
    }
}

// 16 bytes in base64.
bool is_nonce(std::string_view key) {
    if (key.size() != 24 || !key.ends_with("==")) return false;
    const auto bytes = bytes_of_base64(key.substr(0, 22));
    return bytes && bytes->size() == 16;
}

Answer refusal(int status, std::string code, std::string detail, const std::string& headers) {
    Problem p;
    p.status = status;
    p.code = std::move(code);
    p.detail = std::move(detail);
    Answer a = answer_of(p);
    a.headers += headers;
    return a;
}

}  // namespace

std::optional<Answer> refuse_upgrade(const RequestHead& head) {
    const auto is = [](std::string_view wanted) {
        return [wanted](std::string_view element) { return same_text(element, wanted); };
    };
    if (!any_element(head.upgrade, is("websocket")))
        return refusal(426, "upgrade_required", "this route needs a WebSocket: connect with ws:// or wss://",
                       "Upgrade: websocket\r\n");
    if (head.http10 || head.method != "GET" || !any_element(head.connection, is("upgrade")))
        return refusal(400, "bad_request", "a WebSocket begins with GET in HTTP/1.1 and Connection: Upgrade", "");
    if (head.ws_version != "13")
        return refusal(426, "upgrade_required", "only WebSocket version 13 is supported",
                       "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n");
    if (!is_nonce(head.ws_key)) return refusal(400, "bad_request", "Sec-WebSocket-Key must be 16 bytes in base64", "");
    return std::nullopt;
}

std::string accept_upgrade(const RequestHead& head, std::string_view date) {
    std::string out = "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n";
    out += "Sec-WebSocket-Accept: " + ws_accept_of(head.ws_key) + "\r\nDate: ";
    out += date;
    out += "\r\n";
    if (any_element(head.ws_protocols, [](std::string_view offered) { return offered == protocol; }))
        out += "Sec-WebSocket-Protocol: weir\r\n";
    return out + "\r\n";
}

std::optional<std::string> key_of_protocols(std::string_view protocols) {
    std::optional<std::string> key;
    any_element(protocols, [&](std::string_view offered) {
        if (!offered.starts_with(key_prefix)) return false;
        key = bytes_of_base64(offered.substr(key_prefix.size()));
        return true;
    });
    return key;
}

std::string ws_accept_of(std::string_view key) {
    const auto digest = os::sha1(std::string(key) + std::string(guid));
    std::string out;
    append_base64(out, {reinterpret_cast<const char*>(digest.data()), digest.size()});
    return out;
}

}  // namespace weir::http
