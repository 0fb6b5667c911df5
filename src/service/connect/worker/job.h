// One run, as its process sees it: what to do, the shard's files, and the server that writes to the log for it.
//
// A run ends only with an error. `unsupported` stops the connector, `recovering` begins the next run at once, and any
// other begins it after a pause. A process that asks its server nothing for ten seconds is shown as lagging, so an idle
// one must go on asking. Owner: the process's main thread.
#pragma once

#include "base/number_text.h"
#include "connect/detail/channel.h"
#include "connect/detail/messages.h"
#include "connect/detail/model.h"
#include "connect/worker.h"
#include "connection/connection.h"
#include "connection/http_client.h"
#include "os/clock.h"
#include "os/disk.h"
#include "query/catalog_reader.h"
#include "record/stream.h"
#include "store/reader.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace weir::connect {

class Job {
  public:
    Job(const Channel& channel, connection::Connection to, const message::Run& order, std::string_view own_definition);
    Status begin(const Job* first = nullptr);  // the sources of a slot share the `tables` of the first

    // Calls `while_waiting`, unless it is null, while the server works on the question. The callback must not ask
    // another question.
    template <class Asked>
    Result<message::AnswerTo<Asked>> ask(const Asked& question, const std::function<void()>& while_waiting = {}) const {
        TRY(await_topics());
        TRY(channel_.send_as<message::Question>(question));
        if (while_waiting) while_waiting();
        return channel_.receive<message::AnswerTo<Asked>>();
    }
    Result<std::string> load(const std::string& part) const { return ask(message::Load{definition.id, part}); }
    Status save(const std::string& part, std::string text) const;
    Status save_refusals();  // if they have changed
    Status save_progress();  // and the refusals, where they have changed
    Status report();         // the same, at most once a second
    // Stores `count` events, and `progress` in the same entry: NDJSON, or a Kafka record batch for `partition`.
    // Returns why the stream has refused all of a Kafka batch; "": it was stored.
    Result<std::string> store(std::string events, std::int64_t count, std::optional<std::int32_t> partition = {});
    // Makes `after` the progress. If there are batches or `ended_letters`, stores all three in one entry.
    Status store_answers(Progress after, std::vector<std::int64_t> ended_letters,
                         std::vector<message::CallBatch> batches);
    // Stores the batches and `progress` in one entry. It does not wait, so the caller can read on. The next question
    // waits for that entry, and the server ends the run if it fails.
    Status store_topics(std::vector<message::TopicBatch> batches);
    Status await_topics() const;
    // Says how much memory this run holds for rows, and returns how much it may hold (memory_budget.h).
    Result<std::size_t> hold(std::size_t bytes);
    // Until the sink's relation changes, at most so long. Returns the keys of changed rows, or a gap.
    Result<message::News> wait(std::int64_t timeout_ms) const { return ask(message::Wait{timeout_ms}); }

    // Saves which brokers a Kafka connection reaches, for the loop detection in circles.h. Does nothing for other
    // connections.
    Status note_brokers();
    void mark_healthy();  // the other system has answered well
    // Does not end the run. Unless `why` is empty, the state becomes `retrying`.
    Status pause(const std::string& why, std::int64_t pause_ms);
    bool pause_request(const connection::Retry& retry);  // a connection::OnRetry; a short pause keeps the state
    std::string shown(const std::string& error) const;   // without secrets, printable and short
    // Lists a file or a row that the connector gives up on. A source reports it until ACCEPT ERRORS. Each run may find
    // the same problem again, so one that is already listed counts as another error only with `is_new`.
    Status refuse(Refusal refusal, bool is_new = false);
    // These two list a problem that loses no data. When the list is full, their entries are removed first.
    Status put_off(const std::string& key, const std::string& why) { return list({0, -1, 0, key, why}); }
    Status warn(const std::string& key, const std::string& why);
    Status end_put_off(const std::string& key);  // removes what put_off() has listed for it

    // Calls `read` inside one snapshot of the shard's tables.
    template <class Read>
    auto in_snapshot(const Read& read) -> decltype(read()) {
        TRY(tables->begin_snapshot());
        auto result = read();
        tables->end_snapshot();
        return result;
    }
    // Inside a snapshot: the stream as it is defined there. Errors: unsupported (it was dropped).
    Result<record::StreamPtr> stream();
    Result<record::StreamPtr> find_stream();  // whichever has the name now, or the one that the view reads; null: none
    Result<record::StreamPtr> find_stream(const std::string& name);
    // The columns of its view or table that hold UUIDs, which results show as TEXT.
    Result<std::vector<std::string>> uuid_columns();

    const connection::Connection connection;
    const Definition definition;
    const std::string shard_dir;
    const std::uint64_t run;
    const Format format;  // in force
    // Only a source with tables gets these: the pause after its last failure, and the key of MASK ... AS HASH.
    const std::int64_t delay_ms;
    const std::uint64_t mask_secret;
    const std::unique_ptr<os::Disk> disk;
    std::shared_ptr<store::Reader> tables;
    os::RealClock clock;
    Progress progress;

  private:
    Status list(Refusal refusal, bool is_new = false);

    const Channel& channel_;
    std::shared_ptr<query::CatalogReader> catalog_;
    Progress saved_;
    std::vector<Refusal> refusals_;
    std::int64_t last_error_ = 0;  // the highest Refusal::number so far
    bool has_new_refusals_ = false;
    mutable bool is_storing_topics_ = false;  // the channel still owes that reply
    std::size_t held_bytes_ = 0, allowed_bytes_ = 0;
    std::int64_t next_report_us_ = 0, next_refusals_us_ = 0;
};

// Reads an NDJSON file, which may be compressed, and closes `descriptor`. Each line includes its newline. Any thread
// may call this function.
// Errors: corrupt, io, and those of `on_line`.
Status for_each_line(const FileReaders& readers, int descriptor, const std::string& path,
                     const std::function<Status(std::string_view line)>& on_line);

// Follows the server's orders for one history of the archive, until one fails.
Result<std::string> run_archive_job(const Channel& channel, const connection::Connection& connection,
                                    const std::string& history);

Error run_sink(Job& job, const FileReaders& readers);
Error run_call_sink(Job& job);
FileClauses file_clauses_of(const Job& job);
Error run_file_source(Job& job, const FileReaders& readers);
Error run_follow_source(Job& job, const FileReaders& readers);
Error run_kafka_source(Job& job);
Error run_mqtt_source(Job& job);
Error run_topic_mirror(Job& job);
// Returns the topics that a source would mirror, as encode_topics() writes them.
Result<std::string> describe_topics(const connection::Connection& connection, const std::string& definition);
Error run_postgres_sources(std::span<Job* const> jobs);  // all of one slot
// Returns the tables that a source would read, as encode_found_tables() writes them.
Result<std::string> describe_postgres_source(const connection::Connection& connection, const std::string& definition,
                                             bool needs_key);
Error run_mysql_source(Job& job);
Result<std::string> describe_mysql_source(const connection::Connection& connection, const std::string& definition);
// Returns why its publication could not be dropped with it, or "".
Result<std::string> drop_postgres_slot(const connection::Connection& connection, const std::string& slot,
                                       std::uint32_t log);

}  // namespace weir::connect
