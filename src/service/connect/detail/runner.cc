#include "connect/detail/runner.h"

#include "adapters/postgres_reader.h"
#include "base/limits.h"
#include "base/reason.h"
#include "base/text.h"
#include "base/utf8.h"
#include "connect/detail/calls.h"
#include "connect/detail/circles.h"
#include "connect/detail/dead_letter.h"
#include "connect/detail/mqtt_statements.h"
#include "connect/source_faults.h"
#include "intake/lines.h"
#include "log/entry.h"
#include "obs/log.h"
#include "os/inbox.h"
#include "os/thread.h"
#include "planner/refresh.h"
#include "record/batch.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <iterator>
#include <utility>

namespace weir::connect {
namespace {

using std::chrono::milliseconds;

constexpr std::int64_t pause_ms_min = 250, pause_ms_max = 30'000;
constexpr std::int64_t stalled_after_us = 10'000'000;  // an idle process asks at least every four seconds
constexpr milliseconds look_at_stop{100};
constexpr std::int64_t acknowledging_us_max = 5'000'000;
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
Result<T> await_unless(std::future<T> future, const auto& gives_up) {
    while (future.wait_for(look_at_stop) != std::future_status::ready)
        if (gives_up()) return runner_stopped();
    return future.get();
}

}  // namespace

// What the apply thread tells a sink of its relation.
struct Runner::News {
    std::atomic<bool> is_watched{false}, has_events{false}, has_gap{false};
    std::atomic<std::int64_t> entry{0};  // the last one whose changes are posted
    os::Inbox<std::vector<std::string>> keys{changed_keys_bytes_max};
    // Owner: the runner's thread.
    ObjectId relation;
    std::string pass;                    // as a process has noted it; "": the next run must begin a new one
    std::vector<std::string> unwritten;  // keys that a process was given, and may not have written
    std::string first_unwritten;         // it has written those of them that sort before this one
    bool is_new_run = false;             // so it has not been given `unwritten` yet
};

// Client libraries take passwords and keys from the environment. These must not reach a host that a request has named.
Result<os::Child> start_worker(const connection::Connection& to) {
    return os::Child::spawn({.program = "/proc/self/exe",
                             .arguments = {"weir", "connector-worker"},
                             .nice = worker_niceness,
                             .sees_secrets = !to.is_requested()});
}

Status send_order(const Channel& channel, const connection::Connection& to, const message::Order& order) {
    const message::Endpoint endpoint{.url = to.url, .secret = to.secret, .options = to.options()};
    return channel.send(encode_message(endpoint) + encode_message(order));
}

Status check_not_archive(const Parts& parts, const std::string& connection) {
    if (parts.archive_connection.empty() || connection != parts.archive_connection) return {};
    return make_error(
        Errc::invalid_argument, "connection ", connection,
        " belongs to the archive, so sinks and sources cannot use it. Add one with another folder or prefix");
}

Result<std::string> outcome_of(const message::End& end, const connection::Connection& connection) {
    std::string text = printable(connection.without_secrets(end.text).substr(0, error_bytes_max));
    if (!end.has_failed) return text;
    return with_reason(end.reason, {end.code, std::move(text)},
                       connection.without_secrets(end.subject).substr(0, error_bytes_max));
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

// A broker sends again what was stored but not acknowledged, so such a process gets some time to finish its batch.
bool Runner::must_end() {
    if (!is_stopping_ || !owes_acknowledgements_) return is_stopping_;
    const std::int64_t now_us = parts_.clock.monotonic_us();
    ends_at_us_ = std::min(ends_at_us_, now_us + acknowledging_us_max);
    return now_us >= ends_at_us_;
}

Result<bool> Runner::answer(message::Acknowledged& question) {
    if (question.is_idle) owes_acknowledgements_ = false;
    return is_stopping_.load();
}

void Runner::keep_running() {
    while (!is_stopping_) {
        state_.clear();
        const Progress last = progress_of(definition_);
        // The process of a PostgreSQL source then only watches its slot.
        const bool is_stopped =
            last.state == ConnectorState::stopped && last.revision == definition_.revision && !definition_.has_slot();
        std::int64_t wait_ms = is_stopped ? pause_ms_max : pause_ms_min;
        if (!is_stopped && claim()) {
            const Error failure = run_once();
            parts_.memory->change(std::exchange(held_bytes_, 0), 0);
            is_copying_stream_ = owes_acknowledgements_ = false;
            const bool may_continue =
                news_ && !news_->pass.empty() && !is_interruption(failure.code) && failure.code != Errc::unsupported;
            if (!may_continue) watch({});
            if (!is_interruption(failure.code) && !is_stopping_) {
                for (const Definition& connector : definitions_)
                    record_failure(connector, failure);
                wait_ms = pause_ms_ = std::clamp(pause_ms_ * 2, pause_ms_min, pause_ms_max);
            }
            // A PostgreSQL source pauses in its next process, which guards its publication during that time.
            if (definition_.has_slot()) delay_ms_ = std::exchange(wait_ms, pause_ms_min) - pause_ms_min;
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
        if (progress.state == ConnectorState::stopped && progress.revision != connector.revision &&
            !connector.is_paused) {
            progress.state = ConnectorState::running;
            progress.error.clear();
            progress.stalled_since_ms = 0;
        }
        if (const std::uint32_t log = current_log(shard_.logs()); has_unnoted_restore(connector, progress.slot, log)) {
            progress.slot.log = log;
            progress.slot.is_restored = true;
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
    if (!connection_) {
        const auto now = parts_.connections()->named(definition_.said.connection);
        // If the connection has appeared since this runner started, a new runner takes over.
        return now ? runner_stopped() : now.error();
    }
    TRY(check_not_archive(parts_, definition_.said.connection));
    if (definition_.has_session() && definition_.log != current_log(shard_.logs()))
        return mqtt_source_is_restored(definition_);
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
            if (!rows.are_held && (rows.too_many || !news->keys.post(std::move(rows.keys), bytes)))
                news->has_gap = true;
        news->entry = static_cast<std::int64_t>(changes.visible.value);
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
    switch (definition_.sink_kind(connection_->kind)) {
        case SinkKind::events:
        case SinkKind::webhook_batches:
        case SinkKind::calls:
            return true;
        case SinkKind::rows:
        case SinkKind::replaced_files:
            break;
    }
    return definition_.traits(connection_->kind).collects_files ||
           progress_of(definition_).state != ConnectorState::running;
}

template <class Asked>
Result<std::string> Runner::encoded_answer(Asked& question, News& news) {
    const Result<message::AnswerTo<Asked>> answered = answer(question, news);
    if (!answered) return answered.error();
    if constexpr (std::is_void_v<message::AnswerTo<Asked>>)
        return encode_message();
    else
        return encode_message(answered.value());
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
    const os::Child child = TRY(start_worker(*connection_));
    const Format format = parts_.catalog.snapshot()->format;
    const auto table_revision = [this] {
        const record::StreamPtr table = parts_.catalog.snapshot()->stream(definition_.said.relation);
        return table != nullptr && table->is_table() && !definition_.has_tables() ? table->schema.revision : 0;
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
        const apply::ViewPtr view = parts_.catalog.snapshot()->view(definition_.said.relation);
        return must_end() || (definition_.is_keyed && (!view || view->id != news.relation));
    });
    message::Run order{{}, shard_.data_dir(), definition_.run_base + run_.value, format, delay_ms_};
    for (const Definition& connector : definitions_)
        order.definitions.push_back(encode_definition(connector));
    if (definition_.has_slot()) order.number = adapters::slot_run(current_log(shard_.logs()), run_.value);
    if (definition_.has_tables()) order.mask_secret = shard_.fingerprint_key().seed;
    TRY(send_order(channel, *connection_, std::move(order)));
    while (true) {
        stalls_at_us = parts_.clock.monotonic_us() + stalled_after_us;
        message::Question question = TRY(channel.receive<message::Question>());
        stalls_at_us = INT64_MAX;
        const auto* const save = std::get_if<message::Save>(&question);
        if (!std::holds_alternative<message::End>(question)) TRY(end_stall(save));
        replaced_.clear();
        const std::string reply = TRY(std::visit([&](auto& one) { return encoded_answer(one, news); }, question));
        // A Save does not count as work, because a failing run also saves.
        if (save == nullptr) worked_at_ms_ = parts_.clock.wall_ms();
        if (parts_.clock.monotonic_us() - renewed_us >= stalled_after_us) {
            renewed_us = parts_.clock.monotonic_us();
            TRY(renew_waits());
        }
        TRY(channel.send(reply));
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
Status Runner::end_stall(const message::Save* question) {
    for (const Definition* connector : std::exchange(stalled_, {})) {
        if (question != nullptr && question->part == progress_part && question->id == connector->id) continue;
        Progress progress = progress_of(*connector);
        progress.stalled_since_ms = 0;
        TRY(commit(next_section(connector->id, progress_part, encode_progress(progress))));
    }
    return {};
}

Result<std::string> Runner::answer(message::Load& question) {
    // Statements write this part, so the cached copy may be outdated.
    if (question.part == request_part) state_.erase(state_name(question.id, request_part));
    return part(question.id, question.part).text;
}

Status Runner::answer(message::Save& question) {
    if (question.part == progress_part) note_progress(question.id, question.text);
    TRY(commit(next_section(question.id, question.part, std::move(question.text))));
    return {};
}

// A sink asks for each batch, so the definitions are decoded only when one has changed.
const std::vector<Definition>& Runner::neighbours(const apply::ObjectMap& objects) {
    std::string as_of;
    for (const auto& [name, object] : apply::objects_of(objects, *apply::find_catalog_kind(definition_kind)))
        append_all(as_of, object->body[0], ' ', object->body[1]);
    if (std::exchange(neighbours_as_of_, as_of) == as_of) return neighbours_;
    neighbours_ = definitions_in(objects);
    std::erase_if(neighbours_, [this](const Definition& other) {
        return other.said.is_source == definition_.said.is_source ||
               (other.relation_id != definition_.relation_id && !other.has_topics());
    });
    return neighbours_;
}

Result<message::CircleState> Runner::answer(message::CheckCircle& /*question*/) {
    const auto present = parts_.catalog.snapshot();
    return state_in_circle(*present, *parts_.connections(), definition_, neighbours(*present->objects));
}

Result<std::vector<message::OwnSink>> Runner::answer(message::ListOwnSinks& /*question*/) {
    std::vector<message::OwnSink> sinks;
    const auto present = parts_.catalog.snapshot();
    const record::StreamPtr stream = present->stream(definition_.said.relation);
    for (const Definition& sink : neighbours(*present->objects))
        if (sink.said.every_ms > 0 && !sink.is_keyed && (stream == nullptr || !drops_returning_events(*stream, sink)))
            sinks.push_back({sink.said.name, sink.epoch});
    return sinks;
}

Result<std::uint64_t> Runner::answer(message::Hold& question) {
    return parts_.memory->change(std::exchange(held_bytes_, question.bytes), question.bytes);
}

Result<std::string> Runner::answer(message::LastPass& /*question*/, News& news) {
    return news.pass;
}

Status Runner::answer(message::NotePass& question, News& news) {
    news.pass = std::move(question.pass);
    if (question.written == message::NotePass::Written::all) news.unwritten.clear();
    if (question.written == message::NotePass::Written::some)
        news.first_unwritten = std::move(question.first_unwritten);
    return {};
}

// A process asks only when it has written the keys that it was given before.
Result<message::News> Runner::answer(message::Wait& question, News& news) {
    if (!std::exchange(news.is_new_run, false)) news.unwritten.clear();
    std::erase_if(news.unwritten, [&news](const std::string& key) { return key < news.first_unwritten; });
    news.first_unwritten.clear();
    if (!news.unwritten.empty()) return message::News{false, news.unwritten};
    if (!news.has_events) bell_->wait_for(milliseconds(question.timeout_ms));
    news.has_events = false;
    const std::int64_t entry = news.entry;
    const bool has_gap = news.has_gap.exchange(false);
    std::vector<std::vector<std::string>> lists;
    news.keys.drain(lists);
    if (has_gap) {
        news.pass.clear();
        return message::News{true};
    }
    for (std::vector<std::string>& keys : lists)
        std::ranges::move(keys, std::back_inserter(news.unwritten));
    return message::News{false, news.unwritten, entry};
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

Result<std::vector<message::Letter>> Runner::answer(message::ListLetters& /*question*/) {
    const auto objects = parts_.catalog.snapshot()->objects;
    std::vector<message::Letter> letters;
    for (const StoredLetter& letter : dead_letters_of(*objects, definition_))
        letters.push_back({letter.number, std::string(letter.text)});
    return letters;
}

Result<std::string> Runner::answer(message::KeepLetter& question) {
    message::Letter& letter = question.letter;
    const auto catalog = parts_.catalog.snapshot();
    const apply::CatalogKind& kind = *apply::find_catalog_kind(dead_letter_kind);
    if (letter.text.size() > kind.members.back().bytes_max)
        return std::string("the row is too large for a dead letter");
    if (const Status room = question.is_new ? check_room_for_letter(*catalog->objects, definition_) : Status(); !room)
        return room.error().detail;
    TRY(commit(log::encode_section(log::ObjectPut{dead_letter_kind, state_name(definition_.id, concat(letter.number)),
                                                  Revised{1, definition_.id, std::move(letter.text)}.body()})));
    return std::string();
}

// Entries apply in order, so it waits only for the last one.
Status Runner::answer(message::ForgetLetters& question) {
    for (const std::int64_t& number : question.numbers) {
        std::string section =
            log::encode_section(log::ObjectDrop{dead_letter_kind, state_name(definition_.id, concat(number))});
        if (&number == &question.numbers.back())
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
        const Result<LogIndex> saved = TRY(await_unless(std::move(future), [this] { return must_end(); }));
        if (!saved) return runner_stopped();  // the log's trouble cannot be recorded in the log
        last = saved.value();
    }
    return last;
}

Result<message::Store::Answer> Runner::answer(message::Store& question) {
    const record::StreamPtr stream = parts_.catalog.snapshot()->stream(definition_.said.relation);
    if (stream == nullptr || stream->id.packed() != definition_.relation_id) {
        if (definition_.has_session()) return mqtt_stream_is_dropped(definition_);
        return make_error(Errc::unsupported, "stream ", definition_.said.relation, " was dropped; drop this source");
    }
    owes_acknowledgements_ = definition_.has_session();
    const intake::Parts intake{parts_.catalog, parts_.metrics, parts_.clock};
    const bool is_batch = question.partition >= 0;
    auto decoded = is_batch
                       ? intake::decode_copied_batch(intake, stream, question.partition, std::move(question.events))
                       : intake::decode_lines(intake, stream, std::move(question.events));
    if (!decoded && is_batch &&
        (decoded.error().code == Errc::invalid_argument || decoded.error().code == Errc::too_large))
        return message::Store::Answer{0, decoded.error().detail};
    auto request = TRY(std::move(decoded));
    std::string section = next_section(definition_.id, progress_part, std::move(question.progress));
    if (!request) {
        TRY(commit(std::move(section)));
        return message::Store::Answer();
    }
    // A device's binary payload often begins with a zero byte. That is a schema id only in a stream with a schema.
    if (definition_.has_session() && request->batch && !stream->schema.registered) {
        request->batch->has_schema_ids = false;
        record::adopt_batch(request->body, request->batch->max_time_ms, request->events->reader);
    }
    const replica::IngestOutcome outcome = TRY(submit(std::move(*request), {run_, {std::move(section)}, {}}));
    return message::Store::Answer{static_cast<std::int64_t>(outcome.rejected)};
}

Status Runner::answer(message::StoreAnswers& question) {
    const record::StreamPtr stream = TRY(answer_stream(*parts_.catalog.snapshot(), definition_));
    const intake::Parts intake{parts_.catalog, parts_.metrics, parts_.clock};
    std::vector<replica::IngestRequest> requests;
    for (message::CallBatch& batch : question.batches) {
        const auto partition = static_cast<std::int32_t>(batch.partition % stream->schema.partitions);
        auto request = TRY(intake::decode_copied_batch(intake, stream, partition, std::move(batch.records)));
        if (!request) continue;
        if (!request->events->rejected.empty() && stream->schema.on_error == record::OnError::reject)
            return make_error(Errc::unsupported, "an answer does not fit the columns of ", stream->name,
                              ", and would be lost. Let that stream keep dead letters, then use RESUME SINK");
        requests.push_back(std::move(*request));
    }
    std::vector<std::string> sections{next_section(definition_.id, progress_part, question.progress)};
    for (const std::int64_t number : question.ended_letters)
        sections.push_back(
            log::encode_section(log::ObjectDrop{dead_letter_kind, state_name(definition_.id, concat(number))}));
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
        if (must_end()) return runner_stopped();
        bell_->wait_for(look_at_stop);
    }
    replica::IngestOutcome outcome =
        TRY(await_unless(promise->get_future(), [this] { return is_closing_ && must_end(); }));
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
