#include "connect/detail/runner.h"

#include "adapters/postgres_reader.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "base/text.h"
#include "base/utf8.h"
#include "connect/detail/calls.h"
#include "connect/detail/dead_letter.h"
#include "connect/source_faults.h"
#include "intake/lines.h"
#include "log/entry.h"
#include "obs/log.h"
#include "os/inbox.h"
#include "os/thread.h"
#include "planner/refresh.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <iterator>
#include <span>
#include <utility>

namespace weir::connect {
namespace {

using std::chrono::milliseconds;

constexpr std::int64_t pause_ms_min = 250, pause_ms_max = 30'000;
constexpr std::int64_t stalled_after_us = 10'000'000;  // an idle process asks at least every four seconds
constexpr milliseconds look_at_stop{100};
constexpr std::size_t changed_keys_bytes_max = 16 * limits::mib;  // beyond: all rows are written again
constexpr std::size_t error_bytes_max = 1000;
constexpr int worker_niceness = 5;  // ingest goes first

Error runner_stopped() {
    return {Errc::cancelled, "the connector was stopped"};
}

// The run ends, and nothing is wrong with the connector.
bool is_interruption(Errc code) {
    return code == Errc::cancelled || code == Errc::not_leader || code == Errc::shutting_down ||
           code == Errc::recovering;
}

template <class T>
Result<T> await_unless(std::future<T> future, const std::atomic<bool>& gives_up) {
    while (future.wait_for(look_at_stop) != std::future_status::ready)
        if (gives_up) return runner_stopped();
    return future.get();
}

}  // namespace

// What the apply thread tells a sink of its relation.
struct Runner::News {
    std::atomic<bool> is_watched{false}, has_events{false}, has_gap{false};
    os::Inbox<std::vector<std::string>> keys{changed_keys_bytes_max};
    // Owner: the runner's thread.
    ObjectId relation;
    std::string pass;                    // as a process has noted it; "": the next run must begin a new one
    std::vector<std::string> unwritten;  // keys that a process was given, and may not have written
    std::string first_unwritten;         // it has written those of them that sort before this one
    bool is_new_run = false;             // so it has not been given `unwritten` yet
};

Result<os::Child> start_worker() {
    return os::Child::spawn(
        {.program = "/proc/self/exe", .arguments = {"weir", "connector-worker"}, .nice = worker_niceness});
}

Status check_not_archive(const Parts& parts, const std::string& connection) {
    if (parts.archive_connection.empty() || connection != parts.archive_connection) return {};
    return make_error(
        Errc::invalid_argument, "connection ", connection,
        " belongs to the archive, so sinks and sources cannot use it. Add one with another folder or prefix");
}

Result<std::string> outcome_of(const Message& end, const connection::Connection& connection) {
    std::string text = printable(connection.without_secrets(end.text(1)).substr(0, error_bytes_max));
    if (end.text(0).empty()) return text;
    return with_reason(static_cast<Reason>(end.number(2)), {static_cast<Errc>(end.number(0)), std::move(text)},
                       connection.without_secrets(end.text(3)).substr(0, error_bytes_max));
}

Runner::Runner(const Parts& parts, shard::Handle& shard, const std::atomic<bool>& is_closing,
               std::vector<Definition> definitions, std::optional<connection::Connection> connection)
    : parts_(parts),
      shard_(shard),
      is_closing_(is_closing),
      definitions_(std::move(definitions)),
      connection_(std::move(connection)),
      subscriber_(parts.feed.new_subscriber()),
      thread_(os::start_thread("weir-connector", [this] {
          keep_running();
          has_ended_ = true;
      })) {}

void Runner::ask_to_stop() {
    is_stopping_ = true;
    bell_->ring();
}

void Runner::keep_running() {
    while (!is_stopping_) {
        state_.clear();
        const Progress last = progress_of(definition_);
        // The process of a PostgreSQL source then only watches its slot.
        const bool is_stopped =
            last.state == ConnectorState::stopped && last.revision == definition_.revision && definition_.slot.empty();
        std::int64_t wait_ms = is_stopped ? pause_ms_max : pause_ms_min;
        if (!is_stopped && claim()) {
            const Error failure = run_once();
            parts_.memory->change(std::exchange(held_bytes_, 0), 0);
            is_copying_stream_ = false;
            const bool may_continue =
                news_ && !news_->pass.empty() && !is_interruption(failure.code) && failure.code != Errc::unsupported;
            if (!may_continue) watch({});
            if (!is_interruption(failure.code) && !is_stopping_) {
                for (const Definition& connector : definitions_)
                    record_failure(connector, failure);
                wait_ms = pause_ms_ = std::clamp(pause_ms_ * 2, pause_ms_min, pause_ms_max);
            }
            // A PostgreSQL source pauses in its next process, which guards its publication during that time.
            if (!definition_.slot.empty()) delay_ms_ = std::exchange(wait_ms, pause_ms_min) - pause_ms_min;
        }
        const std::int64_t until_us = parts_.clock.monotonic_us() + wait_ms * 1000;
        for (std::int64_t left_us = 1; left_us > 0 && !is_stopping_; left_us = until_us - parts_.clock.monotonic_us())
            bell_->wait_for(std::chrono::microseconds(left_us));
    }
    watch({});
}

Status Runner::claim() {
    std::vector<std::string> sections;
    for (const Definition& connector : definitions_) {
        Progress progress = progress_of(connector);
        if (progress.epoch != connector.epoch) progress = {};
        if (progress.state == ConnectorState::stopped && progress.revision != connector.revision) {
            progress.state = ConnectorState::running;
            progress.error.clear();
            progress.stalled_since_ms = 0;
        }
        if (progress.node != parts_.node) watch({});  // another node has written meanwhile
        progress.epoch = connector.epoch;
        progress.revision = connector.revision;
        progress.node = parts_.node;
        sections.push_back(next_section(connector.id, progress_part, encode_progress(progress)));
    }
    run_ = TRY(commit_all(std::move(sections)));
    return {};
}

// The process of a slot also runs for sources that are paused or stopped, and its error must not replace their state.
void Runner::record_failure(const Definition& connector, const Error& failure) {
    if (failure.code == Errc::corrupt) parts_.disk.report_damage(failure);
    Progress progress = progress_of(connector);
    const ConnectorState state = failure.code == Errc::unsupported ? ConnectorState::stopped : ConnectorState::retrying;
    if (connector.is_paused || progress.state == ConnectorState::stopped ||
        (progress.state == state && progress.error == failure.detail && progress.stalled_since_ms != 0))
        return;
    obs::log(obs::Level::warning, connector.noun() + '_' + enum_name(state),
             {{"name", connector.said.name}, {"why", failure.detail}});
    progress.state = state;
    progress.error = failure.detail;
    if (progress.stalled_since_ms == 0) progress.stalled_since_ms = worked_at_ms_;
    // Or the next run fails in the same way, and says it.
    (void)commit(next_section(connector.id, progress_part, encode_progress(progress)));
}

Error Runner::run_once() {
    worked_at_ms_ = parts_.clock.wall_ms();
    stalled_.clear();
    if (!connection_) return connection::no_connection(definition_.said.connection);
    TRY(check_not_archive(parts_, definition_.said.connection));
    if (definition_.said.is_source) return serve(*std::make_unique<News>());
    if (definition_.log != current_log(shard_.logs()))
        return make_error(Errc::unsupported,
                          "the data was restored, so the target may have rows that no longer exist. To go on without a "
                          "gap: RESUME SINK ",
                          definition_.said.name, ". Or add FROM NOW, FROM BEGINNING or FROM 'time'");
    if (definition_.makes_calls()) TRY(answer_stream(*parts_.catalog.snapshot(), definition_));
    // A view is followed by its name, through CREATE OR REPLACE.
    const apply::ViewPtr view = parts_.catalog.snapshot()->view(definition_.said.relation);
    if (definition_.is_keyed && !view)
        return {Errc::not_found, definition_.said.relation + " was dropped. Create it again, or drop this sink"};
    const ObjectId id = definition_.is_keyed ? view->id : ObjectId::from_packed(definition_.relation_id);
    if (!news_ || news_->relation != id) watch(id);
    news_->is_new_run = true;
    return serve(*news_);
}

// Begins a new feed of that relation's changes. Without an id, it only ends the present one.
void Runner::watch(ObjectId id) {
    if (std::exchange(news_, nullptr)) parts_.feed.watch(subscriber_, parts_.catalog.home(), {});
    if (id == ObjectId()) return;
    news_ = std::make_shared<News>();
    news_->relation = id;
    log::Watch wanted;
    if (definition_.is_keyed) wanted.views = {id};
    wanted.told = [news = news_, id, bell = bell_](log::Changes&& changes) {
        const std::size_t bytes = changes.bytes();
        for (log::Changes::Rows& rows : changes.views)
            if (rows.too_many || !news->keys.post(std::move(rows.keys), bytes)) news->has_gap = true;
        const bool is_news = !changes.views.empty() || std::ranges::count(changes.streams, id) > 0;
        if (is_news) news->has_events = true;
        if (!news->is_watched.exchange(true) || is_news) bell->ring();
    };
    parts_.feed.watch(subscriber_, parts_.catalog.home(), std::move(wanted));
    while (!news_->is_watched && !is_stopping_)
        bell_->wait_for(look_at_stop);
}

// A new run of a view's sink writes all rows again. It passes deletions on, so it needs one only for rows that wait.
bool Runner::may_hold_rows() {
    return !definition_.is_keyed || definition_.traits(connection_->kind).collects_files ||
           progress_of(definition_).state != ConnectorState::running;
}

Error Runner::serve(News& news) {
    const auto last_removal = [&] {
        return parts_.last_removal && !definition_.said.is_source ? parts_.last_removal(news.relation)
                                                                  : std::pair(LogIndex(), false);
    };
    // A sink writes nothing that a DELETE has named. So a run waits until that is gone, and ends with the next DELETE.
    const auto awaits_result = [&] {
        const auto state = apply::RefreshState::of(*parts_.catalog.snapshot()->objects, news.relation);
        return state.is_erasing() || (state.is_asked() && !state.has_result());
    };
    std::pair<LogIndex, bool> removal = last_removal();
    for (; removal.second || awaits_result(); removal = last_removal()) {
        if (is_stopping_) return runner_stopped();
        bell_->wait_for(look_at_stop);
    }
    const os::Child child = TRY(start_worker());
    const Format format = parts_.catalog.snapshot()->format;
    const auto table_revision = [this] {
        const record::StreamPtr table = parts_.catalog.snapshot()->stream(definition_.said.relation);
        return table != nullptr && table->is_table() && definition_.slot.empty() ? table->schema.revision : 0;
    };
    const std::uint32_t revision = table_revision();
    std::int64_t stalls_at_us = INT64_MAX, renewed_us = parts_.clock.monotonic_us();
    const Channel channel(child.socket(), [&] {
        if (parts_.clock.monotonic_us() >= stalls_at_us) {
            stalls_at_us = parts_.clock.monotonic_us() + stalled_after_us;
            if (!note_stall()) return true;
        }
        if (table_revision() != revision) return true;  // the next run has its new columns
        if (const LogIndex last = last_removal().first; std::exchange(removal.first, last) != last && may_hold_rows())
            return true;
        const bool depends_on_format =
            definition_.said.format == "iceberg" || !definition_.slot.empty() || definition_.mirrors_topics;
        if (depends_on_format && parts_.catalog.snapshot()->format != format) return true;
        const apply::ViewPtr view = parts_.catalog.snapshot()->view(definition_.said.relation);
        return is_stopping_ || (definition_.is_keyed && (!view || view->id != news.relation));
    });
    const std::uint64_t run = definition_.slot.empty() ? definition_.run_base + run_.value
                                                       : adapters::slot_run(current_log(shard_.logs()), run_.value);
    Message reply{Message::Kind::run,
                  {connection_->url, connection_->secret, connection_->options(), encode_definition(definition_),
                   shard_.data_dir(), std::to_string(run), std::to_string(static_cast<int>(format))}};
    if (!definition_.slot.empty())
        reply.texts.insert(reply.texts.end(), {concat(delay_ms_), concat(shard_.fingerprint_key().seed)});
    for (const Definition& other : std::span(definitions_).subspan(1))
        reply.texts.push_back(encode_definition(other));
    while (true) {
        TRY(channel.send(reply));
        stalls_at_us = parts_.clock.monotonic_us() + stalled_after_us;
        Message question = TRY(channel.receive());
        stalls_at_us = INT64_MAX;
        if (question.kind == Message::Kind::end) return {Errc::io, TRY(outcome_of(question, *connection_))};
        TRY(end_stall(question));
        reply = TRY(answer(question, news));
        if (question.kind != Message::Kind::save) worked_at_ms_ = parts_.clock.wall_ms();  // a failing run saves too
        if (parts_.clock.monotonic_us() - renewed_us < stalled_after_us) continue;
        renewed_us = parts_.clock.monotonic_us();
        TRY(renew_waits());
    }
}

// It is repeated while the stall lasts, because health follows from the log alone, and not from the clock.
Status Runner::note_stall() {
    stalled_.clear();
    for (const Definition& connector : definitions_) {
        Progress progress = progress_of(connector);
        if (connector.is_paused || progress.state != ConnectorState::running) continue;
        if (progress.stalled_since_ms == 0) progress.stalled_since_ms = worked_at_ms_;
        TRY(commit(next_section(connector.id, progress_part, encode_progress(progress))));
        stalled_.push_back(&connector);
    }
    return {};
}

// Health reads no clock, and takes the lag from the time of the last entry. So this logs the progress again while a
// process is alive but finishes no work.
Status Runner::renew_waits() {
    for (const Definition& connector : definitions_)
        if (const Progress progress = progress_of(connector);
            !connector.is_paused && progress.state != ConnectorState::stopped && progress.stuck_since_ms() != 0)
            TRY(commit(next_section(connector.id, progress_part, part(connector.id, progress_part).text)));
    return {};
}

// The process knows nothing of note_stall(), and saves its progress only when that has changed.
Status Runner::end_stall(const Message& question) {
    for (const Definition* connector : std::exchange(stalled_, {})) {
        if (question.kind == Message::Kind::save && question.text(0) == progress_part &&
            question.text(1) == connector->id)
            continue;
        Progress progress = progress_of(*connector);
        progress.stalled_since_ms = 0;
        TRY(commit(next_section(connector->id, progress_part, encode_progress(progress))));
    }
    return {};
}

Result<Message> Runner::answer(Message& question, News& news) {
    Message reply;
    replaced_.clear();
    if (question.kind == Message::Kind::forget) {
        TRY(forget_letters(question.texts));
        return reply;
    }
    if (question.kind == Message::Kind::store_answers) {
        TRY(store_answers(question));
        return reply;
    }
    if (question.kind >= Message::Kind::tables && question.kind <= Message::Kind::copying)
        return answer_about_tables(question);
    if (question.kind >= Message::Kind::topics) return answer_about_topics(question);
    question.texts.resize(3);
    if (question.kind == Message::Kind::load) {
        // A statement writes it.
        if (question.texts[0] == request_part) state_.erase(state_name(question.texts[1], request_part));
        reply.texts = {part(question.texts[1], question.texts[0]).text};
    } else if (question.kind == Message::Kind::save) {
        if (question.texts[0] == progress_part) note_progress(question.texts[1], question.texts[2]);
        TRY(commit(next_section(question.texts[1], question.texts[0], std::move(question.texts[2]))));
    } else if (question.kind == Message::Kind::store) {
        return store(std::move(question.texts[0]), std::move(question.texts[1]), question.texts[2]);
    } else if (question.kind == Message::Kind::settle) {
        TRY(settle());
    } else if (question.kind == Message::Kind::hold) {
        const auto bytes = static_cast<std::size_t>(question.number(0));
        reply.texts = {std::to_string(parts_.memory->change(std::exchange(held_bytes_, bytes), bytes))};
    } else if (question.kind == Message::Kind::letters) {
        const auto objects = parts_.catalog.snapshot()->objects;
        for (const StoredLetter& letter : dead_letters_of(*objects, definition_))
            reply.texts.insert(reply.texts.end(), {std::to_string(letter.number), std::string(letter.text)});
    } else if (question.kind == Message::Kind::keep) {
        return keep_letter(question.texts[0], std::move(question.texts[1]), !question.texts[2].empty());
    } else if (question.kind == Message::Kind::pass) {
        reply.texts = {news.pass};
    } else if (question.kind == Message::Kind::note) {
        news.pass = std::move(question.texts[0]);
        if (question.texts[1] == "all") news.unwritten.clear();
        if (question.texts[1] == "some") news.first_unwritten = std::move(question.texts[2]);
    } else {
        return next_news(news, question.number(0));
    }
    return reply;
}

// A process asks only when it has written the keys that it was given before.
Message Runner::next_news(News& news, std::int64_t wait_ms) {
    if (!std::exchange(news.is_new_run, false)) news.unwritten.clear();
    std::erase_if(news.unwritten, [&news](const std::string& key) { return key < news.first_unwritten; });
    news.first_unwritten.clear();
    if (!news.unwritten.empty()) return {Message::Kind::answer, news.unwritten};
    if (!news.has_events) bell_->wait_for(milliseconds(wait_ms));
    news.has_events = false;
    const bool has_gap = news.has_gap.exchange(false);
    std::vector<std::vector<std::string>> lists;
    news.keys.drain(lists);
    if (has_gap) {
        news.pass.clear();
        return {Message::Kind::gap};
    }
    for (std::vector<std::string>& keys : lists)
        std::ranges::move(keys, std::back_inserter(news.unwritten));
    return {Message::Kind::answer, news.unwritten};
}

// Waits until view.db has all that this run has stored, and checks that it is still the newest run.
Status Runner::settle() {
    const LogIndex index =
        TRY(commit(next_section(definition_.id, progress_part, part(definition_.id, progress_part).text)));
    while (!shard_.wait_visible(index, look_at_stop))
        if (is_stopping_) return runner_stopped();
    const auto objects = parts_.catalog.snapshot()->objects;
    for (const Definition& connector : definitions_)
        if (find_object(*objects, definition_kind, connector.said.name).id != connector.id) return runner_stopped();
    return {};
}

Revised& Runner::part(const std::string& id, const std::string& name) {
    const auto [at, is_new] = state_.try_emplace(state_name(id, name));
    if (is_new) at->second = find_state(*parts_.catalog.snapshot()->objects, id, name);
    return at->second;
}

Progress Runner::progress_of(const Definition& connector) {
    return decode_progress(part(connector.id, progress_part).text);
}

// A connector that works again waits only briefly after its next failure.
void Runner::note_progress(const std::string& id, const std::string& progress) {
    const auto connector = std::ranges::find(definitions_, id, &Definition::id);
    if (pause_ms_ != 0 && connector != definitions_.end() && !connector->is_paused &&
        decode_progress(progress).state == ConnectorState::running)
        pause_ms_ = 0;
}

// If the entry fails, the run ends, and the next one reads the parts again.
std::string Runner::next_section(const std::string& id, const std::string& name, std::string text) {
    Revised& object = part(id, name);
    text = with_fault_time(name, std::move(text), object.text, parts_.clock.wall_ms());
    replaced_[state_name(id, name)] = std::exchange(object, {object.revision + 1, id, std::move(text)});
    return log::encode_section(log::ObjectPut{state_kind, state_name(id, name), object.body()});
}

Result<Message> Runner::keep_letter(const std::string& number, std::string text, bool is_new) {
    const auto catalog = parts_.catalog.snapshot();
    const auto because = [](std::string why) { return Message{Message::Kind::answer, {std::move(why)}}; };
    const apply::CatalogKind& kind = *apply::find_catalog_kind(dead_letter_kind);
    if (catalog->format < kind.since)
        return because("dead letters need data " + format_text(kind.since) +
                       ". Upgrade all nodes and switch storage.hold_format off");
    if (text.size() > kind.members.back().bytes_max) return because("the row is too large for a dead letter");
    if (const Status room = is_new ? check_room_for_letter(*catalog->objects, definition_) : Status(); !room)
        return because(room.error().detail);
    TRY(commit(log::encode_section(log::ObjectPut{dead_letter_kind, state_name(definition_.id, number),
                                                  Revised{1, definition_.id, std::move(text)}.body()})));
    return Message();
}

// Entries apply in order, so it waits only for the last one.
Status Runner::forget_letters(const std::vector<std::string>& numbers) {
    for (const std::string& number : numbers) {
        std::string section =
            log::encode_section(log::ObjectDrop{dead_letter_kind, state_name(definition_.id, number)});
        if (&number == &numbers.back())
            TRY(commit(std::move(section)));
        else if (!shard_.propose({std::move(section), [](LogIndex, const Status&) {}}))
            return runner_stopped();
    }
    return {};
}

// Returns the index of the last one. They apply in their order, but may be in several entries.
Result<LogIndex> Runner::commit_all(std::vector<std::string> sections) {
    std::vector<std::future<Result<LogIndex>>> futures;
    for (std::string& section : sections) {
        const auto promise = std::make_shared<std::promise<Result<LogIndex>>>();
        const auto applied = [promise](LogIndex index, const Status& status) {
            promise->set_value(status ? Result<LogIndex>(index) : status.error());
        };
        if (!shard_.propose({std::move(section), applied})) return runner_stopped();
        futures.push_back(promise->get_future());
    }
    LogIndex last;
    for (auto& future : futures) {
        const Result<LogIndex> saved = TRY(await_unless(std::move(future), is_stopping_));
        if (!saved) return runner_stopped();  // the log's trouble cannot be recorded in the log
        last = saved.value();
    }
    return last;
}

// `partition` "": the events are NDJSON.
Result<Message> Runner::store(std::string progress, std::string events, const std::string& partition) {
    const record::StreamPtr stream = parts_.catalog.snapshot()->stream(definition_.said.relation);
    if (stream == nullptr || stream->id.packed() != definition_.relation_id)
        return make_error(Errc::unsupported, "stream ", definition_.said.relation, " was dropped; drop this source");
    const intake::Parts intake{parts_.catalog, parts_.metrics, parts_.clock};
    auto decoded = partition.empty() ? intake::decode_lines(intake, stream, std::move(events))
                                     : intake::decode_copied_batch(
                                           intake, stream, leading_number<std::int32_t>(partition), std::move(events));
    if (!decoded && !partition.empty() &&
        (decoded.error().code == Errc::invalid_argument || decoded.error().code == Errc::too_large))
        return Message{Message::Kind::answer, {"0", decoded.error().detail}};
    auto request = TRY(std::move(decoded));
    std::string section = next_section(definition_.id, progress_part, std::move(progress));
    if (!request) {
        TRY(commit(std::move(section)));
        return Message();
    }
    const replica::IngestOutcome outcome = TRY(submit(std::move(*request), {run_, {std::move(section)}, {}}));
    return Message{Message::Kind::answer, {std::to_string(outcome.rejected)}};
}

Status Runner::store_answers(Message& question) {
    const record::StreamPtr stream = TRY(answer_stream(*parts_.catalog.snapshot(), definition_));
    const intake::Parts intake{parts_.catalog, parts_.metrics, parts_.clock};
    const std::size_t batches_at = 2 + static_cast<std::size_t>(question.number(1));
    std::vector<replica::IngestRequest> requests;
    for (std::size_t at = batches_at; at + 1 < question.texts.size(); at += 2) {
        const auto partition = static_cast<std::int32_t>(question.number(at) % stream->schema.partitions);
        auto request = TRY(intake::decode_copied_batch(intake, stream, partition, std::move(question.texts[at + 1])));
        if (!request) continue;
        if (!request->events->rejected.empty() && stream->schema.on_error == record::OnError::reject)
            return make_error(Errc::unsupported, "an answer does not fit the columns of ", stream->name,
                              ", and would be lost. Let that stream keep dead letters, then use RESUME SINK");
        requests.push_back(std::move(*request));
    }
    std::vector<std::string> sections{next_section(definition_.id, progress_part, question.text(0))};
    for (std::size_t at = 2; at < batches_at; at++)
        sections.push_back(
            log::encode_section(log::ObjectDrop{dead_letter_kind, state_name(definition_.id, question.text(at))}));
    if (requests.empty()) {
        TRY(commit_all(std::move(sections)));
        return {};
    }
    replica::IngestRequest first = std::move(requests.back());
    requests.pop_back();
    TRY(submit(std::move(first), {run_, std::move(sections), std::move(requests)}));
    return {};
}

Result<replica::IngestOutcome> Runner::submit(replica::IngestRequest request, replica::SourcePosition position) {
    request.source = std::make_unique<replica::SourcePosition>(std::move(position));
    const auto promise = std::make_shared<std::promise<replica::IngestOutcome>>();
    request.done = [promise](replica::IngestOutcome&& outcome) { promise->set_value(std::move(outcome)); };
    while (!shard_.submit(std::move(request))) {  // NOLINT(bugprone-use-after-move): untouched where it is not taken
        if (is_stopping_) return runner_stopped();
        bell_->wait_for(look_at_stop);
    }
    replica::IngestOutcome outcome = TRY(await_unless(promise->get_future(), is_closing_));
    if (!outcome.status) {
        // The failure must not be recorded with a position that was not reached.
        for (auto& [name, object] : std::exchange(replaced_, {}))
            state_[name] = std::move(object);
        return outcome.status.error();
    }
    pause_ms_ = 0;
    return outcome;
}

}  // namespace weir::connect
