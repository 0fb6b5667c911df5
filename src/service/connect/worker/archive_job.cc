// The process that writes to one history of the archive. It does what the server orders (detail/archive_process.h).
#include "archive/writer.h"
#include "base/message.h"
#include "connect/worker/job.h"
#include "os/bell.h"

#include <chrono>
#include <csignal>
#include <utility>

namespace weir::connect {
namespace {

Result<std::string> follow_archive_order(archive::Writer& writer, Message order) {
    order.texts.resize(2);
    std::string answer;
    if (order.kind == Message::Kind::find_end) {
        answer = TRY(writer.find_end(order.number(0))).encode();
    } else if (order.kind == Message::Kind::put_log) {
        archive::LogHead head = TRY(archive::LogHead::decode(order.texts[0]));
        TRY(writer.put_log({std::move(head), std::move(order.texts[1])}));
    } else if (order.kind == Message::Kind::begin_base) {
        const std::vector<std::uint32_t> needed = TRY(writer.begin_base(TRY(archive::Base::decode(order.texts[0]))));
        MessageWriter out(answer);
        out(needed);
    } else if (order.kind == Message::Kind::put_piece) {
        TRY(writer.put_piece(static_cast<std::uint32_t>(order.number(0)), order.texts[1]));
    } else if (order.kind == Message::Kind::end_base) {
        TRY(writer.end_base());
    } else if (order.kind == Message::Kind::put_lineage) {
        TRY(writer.put_lineage(order.texts[1], order.number(0)));
    } else if (order.kind == Message::Kind::expire) {
        TRY(writer.expire(order.number(0)));
    }
    return answer;
}

}  // namespace

Result<std::string> run_archive_job(const Channel& channel, const connection::Connection& connection,
                                    const std::string& history) {
    std::signal(SIGTERM,
                SIG_IGN);  // a service manager may send it to all processes, and the last upload comes after it
    const auto store = adapters::file_store(connection, [&channel](const connection::Retry& retry) {
        if (!channel.send({Message::Kind::note, {"", retry.why}})) return false;
        os::Bell().wait_for(std::chrono::milliseconds(retry.pause_ms));
        return true;
    });
    archive::Writer writer(*store, history);
    for (;;) {  // until the server ends this process
        std::string answer = TRY(follow_archive_order(writer, TRY(channel.receive())));
        TRY(channel.send({Message::Kind::answer, {std::move(answer), std::to_string(writer.take_uploaded_bytes())}}));
    }
}

}  // namespace weir::connect
