#include "connect/worker/job.h"

#include "adapters/kafka_cluster.h"
#include "base/reason.h"
#include "base/text.h"
#include "base/utf8.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "connect/memory_budget.h"
#include "os/bell.h"
#include "os/heap.h"
#include "os/real_disk.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace weir::connect {
namespace {

constexpr std::int64_t report_every_us = 1'000'000;
constexpr std::int64_t quiet_retry_ms = 1'000;
constexpr std::size_t refusal_text_bytes_max = 300, shown_bytes_max = 1000;
constexpr std::string_view warning_prefix = "warning: ";

}  // namespace

Job::Job(const Channel& channel, connection::Connection to, const message::Run& order, std::string_view own_definition)
    : connection(std::move(to)),
      definition(decode_definition(own_definition)),
      shard_dir(order.shard_dir),
      run(order.number),
      format(order.format),
      delay_ms(order.delay_ms),
      mask_secret(order.mask_secret),
      disk(os::make_real_disk()),
      channel_(channel) {}

Status Job::begin(const Job* first) {
    if (first != nullptr) {
        tables = first->tables;
        catalog_ = first->catalog_;
    } else {
        tables = TRY(store::Reader::open(shard_dir + "/view.db", [] { return std::int64_t{0}; }));
        catalog_ = std::make_shared<query::CatalogReader>(*tables, *disk, shard_dir, record::FingerprintKey());
    }
    saved_ = progress = decode_progress(TRY(load(progress_part)));
    refusals_ = decode_refusals(TRY(load(errors_part)));
    last_error_ = std::max(last_error_number(refusals_), leading_number<std::int64_t>(TRY(load(accepted_part))));
    return {};
}

Status Job::save(const std::string& part, std::string text) const {
    return ask(message::Save{definition.id, part, std::move(text)});
}

Status Job::save_refusals() {
    return std::exchange(has_new_refusals_, false) ? save(errors_part, encode_refusals(refusals_)) : Status();
}

Status Job::save_progress() {
    if (!has_new_refusals_ && progress == saved_) return {};
    TRY(save_refusals());
    if (progress != saved_) TRY(save(progress_part, encode_progress(progress)));
    saved_ = progress;
    next_report_us_ = clock.monotonic_us() + report_every_us;
    return {};
}

Status Job::report() {
    return clock.monotonic_us() >= next_report_us_ || progress.state != saved_.state ? save_progress() : Status();
}

Result<std::string> Job::store(std::string events, std::int64_t count, std::optional<std::int32_t> partition) {
    mark_healthy();
    Progress after = progress;
    after.position.written += count;
    const auto answer = TRY(ask(message::Store{encode_progress(after), std::move(events), partition.value_or(-1)}));
    if (!answer.refusal.empty()) return answer.refusal;
    saved_ = std::move(after);
    progress.position.written += count - answer.rejected;
    progress.position.refused += answer.rejected;
    return std::string();
}

Status Job::store_answers(Progress after, std::vector<std::int64_t> ended_letters,
                          std::vector<message::CallBatch> batches) {
    progress = std::move(after);
    if (ended_letters.empty() && batches.empty()) return {};
    TRY(ask(message::StoreAnswers{encode_progress(progress), std::move(ended_letters), std::move(batches)}));
    saved_ = progress;
    return {};
}

Status Job::store_topics(std::vector<message::TopicBatch> batches) {
    TRY(await_topics());
    TRY(channel_.send_as<message::Question>(message::StoreTopics{encode_progress(progress), std::move(batches)}));
    is_storing_topics_ = true;
    saved_ = progress;
    return {};
}

Status Job::await_topics() const {
    return std::exchange(is_storing_topics_, false) ? channel_.receive<void>() : Status();
}

Result<std::size_t> Job::hold(std::size_t bytes) {
    if (bytes < MemoryBudget::counted_bytes_min) bytes = 0;
    if (bytes == 0 && held_bytes_ == 0 && allowed_bytes_ > 0) return allowed_bytes_;  // an idle run does not ask
    if (bytes < held_bytes_ / 2) os::return_freed_memory();
    held_bytes_ = bytes;
    allowed_bytes_ = TRY(ask(message::Hold{bytes}));
    return allowed_bytes_;
}

Status Job::note_brokers() {
    if (connection.kind != connection::Kind::kafka) return {};
    progress.brokers = TRY(adapters::identify_brokers(connection));
    return save_progress();
}

void Job::mark_healthy() {
    progress.state = ConnectorState::running;
    progress.error.clear();
    progress.stalled_since_ms = 0;
}

Status Job::pause(const std::string& why, std::int64_t pause_ms) {
    if (!why.empty()) {
        progress.state = ConnectorState::retrying;
        progress.error = shown(why);
        if (progress.stalled_since_ms == 0) progress.stalled_since_ms = clock.wall_ms();
        TRY(save_progress());
    }
    os::Bell nobody;  // the server ends the process when it is to stop
    const std::int64_t until_us = clock.monotonic_us() + pause_ms * 1000;
    for (std::int64_t left_us = pause_ms * 1000; left_us > 0; left_us = until_us - clock.monotonic_us())
        nobody.wait_for(std::chrono::microseconds(left_us));
    return {};
}

bool Job::pause_request(const connection::Retry& retry) {
    progress.retries++;
    const bool is_shown = retry.is_asked || retry.spent_ms + retry.pause_ms >= quiet_retry_ms;
    if (is_shown && progress.stalled_since_ms == 0) progress.stalled_since_ms = clock.wall_ms() - retry.spent_ms;
    return pause(is_shown ? retry.why : "", retry.pause_ms).has_value();
}

std::string Job::shown(const std::string& error) const {
    return printable(cut_utf8(connection.without_secrets(error), shown_bytes_max));
}

// Only sources of files and of Kafka number their refusals, for ACCEPT ERRORS. A sink keeps dead letters instead, and a
// source with tables has a count for each table.
Status Job::refuse(Refusal refusal, bool is_new) {
    if (definition.said.is_source && !definition.has_tables()) refusal.number = last_error_ + 1;
    return list(std::move(refusal), is_new);
}

Status Job::end_put_off(const std::string& key) {
    const std::string listed_key = printable(cut_utf8(key, refusal_text_bytes_max));
    const auto is_put_off = [&listed_key](const Refusal& one) {
        return one.key == listed_key && one.number == 0 && !one.error.starts_with(warning_prefix);
    };
    return std::erase_if(refusals_, is_put_off) == 0 ? Status() : save(errors_part, encode_refusals(refusals_));
}

Status Job::list(Refusal refusal, bool is_new) {
    refusal.time_ms = clock.wall_ms();
    refusal.key = printable(cut_utf8(refusal.key, refusal_text_bytes_max));
    refusal.error = printable(cut_utf8(connection.without_secrets(refusal.error), refusal_text_bytes_max));
    const auto same = std::ranges::find_if(refusals_, [&refusal](const Refusal& old) {  // a batch may be sent again
        return old.partition == refusal.partition && old.offset == refusal.offset && old.key == refusal.key &&
               old.error == refusal.error;
    });
    if (same != refusals_.end()) {
        if (!is_new && same->number != 0) refusal.number = same->number;
        refusals_.erase(same);
    }
    last_error_ = std::max(last_error_, refusal.number);
    refusals_.push_back(std::move(refusal));
    if (refusals_.size() > refusals_kept) {
        // Every file may have the same warning, and this list is the only record of a damaged one.
        const auto worth = [](const Refusal& one) { return one.error.starts_with(warning_prefix) ? -1 : one.number; };
        refusals_.erase(std::ranges::min_element(refusals_, {}, worth));
    }
    has_new_refusals_ = true;
    // Before the position moves past it, unless there are so many that the log would suffer.
    if (refusals_.size() == refusals_kept && clock.monotonic_us() < next_refusals_us_) return {};
    next_refusals_us_ = clock.monotonic_us() + report_every_us / 10;
    has_new_refusals_ = false;
    return save(errors_part, encode_refusals(refusals_));
}

Status Job::warn(const std::string& key, const std::string& why) {
    return list({0, -1, 0, key, concat(warning_prefix, why)});
}

Result<record::StreamPtr> Job::find_stream() {
    return find_stream(definition.said.relation);
}

Result<record::StreamPtr> Job::find_stream(const std::string& name) {
    TRY(catalog_->begin());
    record::StreamPtr found = catalog_->stream_named(name);
    TRY(Status(catalog_->status()));
    return found;
}

Result<std::vector<std::string>> Job::uuid_columns() {
    TRY(catalog_->begin());
    const sql::TableShape* const shape = catalog_->find(definition.said.relation);
    TRY(Status(catalog_->status()));
    std::vector<std::string> names;
    for (std::size_t c = 0; shape != nullptr && c < shape->columns.size(); c++)
        if (shape->columns[c].second == sql::some_uuid) names.push_back(shape->columns[c].first);
    return names;
}

Result<record::StreamPtr> Job::stream() {
    record::StreamPtr found = TRY(find_stream());
    if (found != nullptr && found->id.packed() == definition.relation_id) return found;
    const std::string resume = "RESUME SINK " + sql::quoted_if_needed(definition.said.name);
    std::string advice = concat("To read a new one of that name: ", resume, " FROM BEGINNING");
    if (!definition.is_keyed)
        advice.insert(0, concat("After an undo that keeps its offsets, ", resume, " goes on where the sink was. "));
    return with_reason(Reason::position_lost,
                       make_error(Errc::unsupported, "stream ", definition.said.relation, " was dropped. ",
                                  definition.said.is_source ? "Drop this source" : advice));
}

Status for_each_line(const FileReaders& readers, int descriptor, const std::string& path,
                     const std::function<Status(std::string_view line)>& on_line) {
    std::string left_out;
    FileInput input{descriptor, path, {"", "ndjson", "", ""}, {}, {}, {}, {}};
    input.on_events = [&on_line](std::string_view lines, const std::vector<bool>& /*are_salvaged*/) -> Status {
        while (!lines.empty()) {
            const std::string_view line = lines.substr(0, std::min(lines.find('\n'), lines.size() - 1) + 1);
            lines.remove_prefix(line.size());
            TRY(on_line(line));
        }
        return {};
    };
    input.on_left_out = [&left_out](std::int64_t /*count*/, const std::string& why) { left_out = why; };
    input.on_note = [](const std::string& /*note*/) {};
    TRY(readers.read_file(input));
    return left_out.empty() ? Status() : Error{Errc::corrupt, left_out};
}

}  // namespace weir::connect
