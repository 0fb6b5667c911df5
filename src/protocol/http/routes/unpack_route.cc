// POST /v1/unpack: the rows of a Parquet file, an Excel workbook or a log as events, for the page.
//
// The server looks only at the first bytes of the file. A confined process reads it (cli/produce/unpack_worker.cc):
//
//   to the process     the file, and then the end of the input
//   from the process   u8 1 and the whole response, or u8 0 and why there is none
#include "http/detail/call.h"
#include "http/detail/read_wait.h"
#include "os/process.h"
#include "record/text_encoding.h"

#include <algorithm>
#include <cerrno>
#include <poll.h>
#include <string>
#include <sys/socket.h>

namespace weir::http {
namespace {

constexpr int unpack_look_ms = 100, unpack_nice = 5;
constexpr std::size_t unpacked_piece_bytes = 64 * limits::kib;

// Errors of its methods: deadline, cancelled, shutting_down, and too_large if the process has ended.
class Unpacking {
  public:
    Unpacking(const RouteContext& context, const Call& call, const Reply& reply, os::Child& child)
        : context_(context), call_(call), reply_(reply), child_(child) {}

    Status send(std::string_view bytes) const {
        while (!bytes.empty()) {
            TRY(wait_for(POLLOUT));
            const ssize_t sent = ::send(child_.socket(), bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
            if (sent < 0 && errno != EAGAIN && errno != EINTR) return ended();
            bytes.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(0, sent)));
        }
        ::shutdown(child_.socket(), SHUT_WR);
        return {};
    }

    // Returns "" once the process has ended in order.
    Result<std::string> receive() const {
        TRY(wait_for(POLLIN));
        std::string bytes(unpacked_piece_bytes, '\0');
        const ssize_t got = ::recv(child_.socket(), bytes.data(), bytes.size(), MSG_DONTWAIT);
        if (got > 0) return bytes.substr(0, static_cast<std::size_t>(got));
        const std::optional<os::ExitStatus> exit = TRY(child_.wait(static_cast<int>(limits::sql_timeout_ms_default)));
        if (!exit || exit->signalled || exit->code != 0) return ended();
        return std::string();
    }

  private:
    static Error ended() {
        return {Errc::too_large,
                "the process that reads this file needs more than 768 MiB of memory, or has failed; use weir produce"};
    }

    Status wait_for(short event) const {
        for (pollfd watched{child_.socket(), event, 0};;) {
            if (context_.stopping.load()) return Error{Errc::shutting_down, "the server is shutting down"};
            if (context_.parts.clock.monotonic_us() >= call_.query_deadline_us)
                return Error{Errc::deadline, "this file takes more than 60 s to read here; use weir produce"};
            if (::poll(&watched, 1, unpack_look_ms) > 0) return {};
            if (reply_.hung_up()) return Error{Errc::cancelled, "the client has gone"};
        }
    }

    const RouteContext& context_;
    const Call& call_;
    const Reply& reply_;
    os::Child& child_;
};

}  // namespace

Result<Answer> handle_unpack(const RouteContext& context, const Call& call, const Parameters& parameters,
                             Reply& reply) {
    TRY(check_known(parameters, {"sheet", "log", "encoding"}));
    const bool is_log = TRY(flag_parameter(parameters, "log"));
    if (!is_log && !call.body.starts_with("PAR1") && !call.body.starts_with("PK"))
        return bad_input(
            "this is neither a Parquet file nor an .xlsx workbook without a password. Save an .xls file as .xlsx");
    const std::string_view sheet = parameter(parameters, "sheet").value_or("");
    const std::string_view encoding = filled_parameter(parameters, "encoding").value_or("utf-8");
    if (!record::parse_text_encoding(encoding))
        return bad_input(concat("encoding must be one of ", record::text_encodings_read));
    const std::string wanted = is_log ? concat("log=", encoding) : concat("sheet=", sheet);
    os::Child child = TRY(os::Child::spawn({.program = "/proc/self/exe",
                                            .arguments = {"weir", "unpack-worker", "--", wanted},
                                            .nice = unpack_nice,
                                            .sees_secrets = false}));
    const Unpacking process(context, call, reply, child);
    TRY(process.send(call.body));
    Result<std::string> piece = TRY(process.receive());
    if (!piece.value().starts_with('\1')) return bad_input(piece.value().erase(0, 1));
    piece.value().erase(0, 1);
    reply.wait_until(call.query_deadline_us);
    if (!reply.begin("text/plain; charset=utf-8", "", "")) return Answer();
    do {
        const bool is_sent = reply.piece(piece.value());
        piece = is_sent ? process.receive() : Error{Errc::cancelled, "the client has gone"};
    } while (piece && !piece.value().empty());
    piece ? reply.end("") : reply.cut();
    return Answer();
}

}  // namespace weir::http
