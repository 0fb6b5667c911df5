#include "connect/worker.h"

#include "connect/worker/job.h"
#include "os/heap.h"
#include "os/process.h"

#include <csignal>
#include <deque>
#include <utility>
#include <vector>

namespace weir::connect {
namespace {

constexpr std::size_t definition_text = 3, other_definitions_text = 9;

Error run_slot(const Channel& channel, const Message& order, Job& first) {
    std::deque<Job> others;
    std::vector<Job*> jobs{&first};
    for (std::size_t at = other_definitions_text; at < order.texts.size(); at++) {
        jobs.push_back(&others.emplace_back(channel, first.connection, order, at));
        TRY(jobs.back()->begin(&first));
    }
    return run_postgres_sources(jobs);
}

Result<std::string> work(const Channel& channel, const FileReaders& readers) {
    TRY(os::die_with_parent());
    const Message order = TRY(channel.receive());
    connection::Connection connection = TRY(connection::make_connection("", order.text(0)));
    connection.secret = order.text(1);
    connection.set_options(order.text(2));
    if (order.kind == Message::Kind::test) return adapters::test_connection(connection);
    if (connection.kind == connection::Kind::smtp)  // a reload has changed the kind of a connection
        return Error{Errc::invalid_argument, "the connection is a mail server, which only alerts can use"};
    if (order.kind == Message::Kind::archive) return run_archive_job(channel, connection, order.text(3));
    if (order.kind == Message::Kind::describe && connection.kind == connection::Kind::kafka)
        return describe_topics(connection, order.text(3));
    if (order.kind == Message::Kind::describe)
        return describe_postgres_source(connection, order.text(3), !order.text(4).empty());
    if (order.kind == Message::Kind::drop_slot)
        return drop_postgres_slot(connection, order.text(3), static_cast<std::uint32_t>(order.number(4)));
    if (order.kind == Message::Kind::table) {
        connection.reader_key_id = order.text(4);
        connection.reader_secret = order.text(5);
        return adapters::load_iceberg_table(connection, order.text(3));
    }
    Job job(channel, std::move(connection), order, definition_text);
    TRY(job.begin());
    const bool is_http = !job.definition.said.is_source && job.connection.kind == connection::Kind::webhook;
    if (job.definition.makes_calls() || (is_http && !job.definition.is_keyed)) return run_call_sink(job);
    if (!job.definition.said.is_source) return run_sink(job);
    if (!job.definition.slot.empty()) return run_slot(channel, order, job);
    if (job.definition.mirrors_topics) return run_topic_mirror(job);
    if (job.definition.said.follows) return run_follow_source(job, readers);
    return job.connection.kind == connection::Kind::kafka ? run_kafka_source(job) : run_file_source(job, readers);
}

}  // namespace

int worker_main(int socket, const FileReaders& readers) {
    os::begin_heap();  // or the memory of a file that was written would stay with the process
    // A terminal sends these to the server too, which then decides.
    for (const int number : {SIGINT, SIGHUP})
        std::signal(number, SIG_IGN);
    std::signal(SIGPIPE, SIG_IGN);  // a peer that closes its socket must give an error that says so
    const Channel channel(socket, nullptr);
    const Result<std::string> outcome = work(channel, readers);
    Message end{Message::Kind::end, {"", outcome ? outcome.value() : outcome.error().detail}};
    if (!outcome) {
        end.texts[0] = std::to_string(static_cast<int>(outcome.error().code));
        end.texts.push_back(std::to_string(static_cast<int>(outcome.error().reason)));
        end.texts.push_back(outcome.error().subject);
    }
    return channel.send(end) ? 0 : 1;
}

}  // namespace weir::connect
