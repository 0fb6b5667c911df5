#include "connect/detail/archive_process.h"

#include "base/message.h"
#include "connect/detail/runner.h"

#include <utility>

namespace weir::connect {

ArchiveProcess::ArchiveProcess(Options options, os::Child child)
    : options_(std::move(options)), child_(std::move(child)), channel_(child_.socket(), options_.gives_up) {}

Result<std::unique_ptr<ArchiveProcess>> ArchiveProcess::start(Options options) {
    os::Child child = TRY(start_worker());
    auto process = std::unique_ptr<ArchiveProcess>(new ArchiveProcess(std::move(options), std::move(child)));
    const connection::Connection& to = process->options_.connection;
    TRY(process->channel_.send({Message::Kind::archive, {to.url, to.secret, to.options(), process->options_.history}}));
    return process;
}

Result<std::string> ArchiveProcess::ask(const Message& order) {
    TRY(channel_.send(order));
    for (;;) {  // the HTTP client gives up after a while
        Message reply = TRY(channel_.receive());
        if (reply.kind == Message::Kind::answer) {
            options_.uploaded_bytes.add(static_cast<double>(reply.number(1)));
            return reply.text(0);
        }
        const Result<std::string> why = outcome_of(reply, options_.connection);
        if (reply.kind == Message::Kind::end) return why ? Error{Errc::io, why.value()} : why.error();
        if (options_.on_retry && why) options_.on_retry(why.value());
    }
}

Status ArchiveProcess::have_done(Message::Kind kind, std::string detail, std::string bytes) {
    Message order{kind, {std::move(detail)}};
    order.texts.push_back(std::move(bytes));  // an initialiser list would copy them
    TRY(ask(order));
    return {};
}

Result<archive::End> ArchiveProcess::find_end(std::int64_t now_ms) {
    return archive::End::decode(TRY(ask({Message::Kind::find_end, {std::to_string(now_ms)}})));
}

Status ArchiveProcess::put_lineage(const std::string& parent, std::int64_t now_ms) {
    return have_done(Message::Kind::put_lineage, std::to_string(now_ms), parent);
}

Status ArchiveProcess::put_log(const archive::LogHead& head, std::string entries) {
    return have_done(Message::Kind::put_log, head.encode(), std::move(entries));
}

Result<std::vector<std::uint32_t>> ArchiveProcess::begin_base(const archive::Base& base) {
    const std::string answer = TRY(ask({Message::Kind::begin_base, {base.encode()}}));
    std::vector<std::uint32_t> needed;
    MessageReader in(answer);
    in(needed);
    return needed;
}

Status ArchiveProcess::put_piece(std::uint32_t file, std::string bytes) {
    return have_done(Message::Kind::put_piece, std::to_string(file), std::move(bytes));
}

Status ArchiveProcess::end_base() {
    return have_done(Message::Kind::end_base);
}

Status ArchiveProcess::expire(std::int64_t before_ms) {
    return have_done(Message::Kind::expire, std::to_string(before_ms));
}

}  // namespace weir::connect
