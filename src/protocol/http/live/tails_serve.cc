// What tails are sent, and when.
#include "base/json_text.h"
#include "base/limits.h"
#include "http/live/live_text.h"
#include "http/live/tails.h"
#include "record/time.h"

#include <algorithm>
#include <functional>
#include <span>
#include <utility>

namespace weir::http {
namespace {

constexpr int served_at_once = 64;  // then messages are looked at
constexpr std::int64_t tick_every_us = 1'000'000;
constexpr std::int64_t idle_wait_us = 60'000'000;
constexpr std::int64_t complain_every_us = 1'000'000;  // of readers that leave no room
constexpr std::int64_t filter_timeout_ms = 1'000;      // of one step
constexpr std::int64_t step_short_us = 50'000;         // a shorter step of a filter: the next one looks at more
constexpr std::int64_t step_long_us = 200'000;         // a longer one: at less
constexpr std::uint32_t scan_most = 32'768;
constexpr int lost_files_max = 3;

// How a WebSocket's message begins; members and '}' follow.
std::string message_start(std::string_view op, std::uint64_t id) {
    return concat("{\"op\":\"", op, "\",\"id\":", id);
}

}  // namespace

// ---- news -----------------------------------------------------------------------------------------------------------

void Tails::credited(ConnectionId connection) {
    const auto found = clients_.find(connection.value);
    if (found == clients_.end()) return;
    Client& client = found->second;
    std::vector<std::int64_t> credits;
    client.open.flow->credits.drain(credits);
    if (std::ranges::count(credits, Flow::gone) > 0) {
        remove_client(connection);
    } else {
        for (const std::int64_t credit : credits)
            count_unsent(client, -credit);
        if (client.unsent < client_unsent_max)
            for (const auto& [client_id, id] : client.tails)
                enqueue(tails_.at(id));
    }
    // What one client has read or left makes room for all.
    hear_on();
    if (all_unsent_ >= all_unsent_max) return;
    for (const TailId id : std::exchange(starved_, {})) {
        Tail* tail = find(id);
        if (tail == nullptr) continue;
        tail->queued = false;
        enqueue(*tail);
    }
}

void Tails::changed(ShardId id, log::Changes&& changes) {
    const auto found = shards_.find(id.value);
    if (found == shards_.end()) return;
    Shard& shard = found->second;
    shard.visible = std::max(shard.visible, changes.visible);
    check_catalog();
    // Nobody was told of what was committed while the watch was on its way: any stream may have got events.
    if (changes.watch > shard.heard) {
        shard.heard = changes.watch;
        for (auto& [stream, followed] : shard.streams) {
            if (followed.touched >= changes.visible) continue;
            followed.touched = changes.visible;
            enqueue(followed.tails);
        }
    }
    for (const ObjectId stream : changes.streams) {
        const auto followed = shard.streams.find(stream);
        if (followed == shard.streams.end()) continue;
        followed->second.touched = std::max(followed->second.touched, changes.visible);
        enqueue(followed->second.tails);
    }
    for (const log::Changes::Rows& rows : changes.views)
        if (const auto view = shard.views.find(rows.view); view != shard.views.end())
            view->second.feed.add(rows, changes.visible);
    bound_rings();
    for (auto& [view_id, view] : shard.views) {
        if (changes.watch == shard.asked && !shard.outdated) view.feed.begin(changes.visible);
        enqueue(view.tails);
    }
    release_early(shard);
}

// Those whose wait for what was acknowledged before them is over.
void Tails::release_early(Shard& shard) {
    while (!shard.early.empty() && shard.early.begin()->first <= shard.visible) {
        Tail& tail = tails_.at(shard.early.begin()->second);
        shard.early.erase(shard.early.begin());
        const auto [from, to] = delayed_.equal_range(tail.not_before_us);
        const auto waiting =
            std::find_if(from, to, [id = tail.id](const auto& delayed) { return delayed.second == id; });
        if (waiting != to) {
            delayed_.erase(waiting);
            tail.queued = false;
        }
        tail.not_before_us = 0;
        enqueue(tail);
    }
}

void Tails::lost_changes(ShardId id) {
    const auto found = shards_.find(id.value);
    if (found == shards_.end()) return;
    Shard& shard = found->second;
    log::Changes all;
    all.visible = shard.port->visible();
    for (const auto& [stream, followed] : shard.streams)
        all.streams.push_back(stream);
    for (auto& [view, followed] : shard.views)
        followed.feed.lose(all.visible);
    changed(id, std::move(all));
}

// The largest first: it is the one that changes faster than its readers read.
void Tails::bound_rings() {
    while (true) {
        std::size_t bytes = 0;
        ViewFeed* largest = nullptr;
        LogIndex visible;
        for (auto& [id, shard] : shards_) {
            for (auto& [view_id, view] : shard.views) {
                bytes += view.feed.ring_bytes();
                if (largest != nullptr && view.feed.ring_bytes() <= largest->ring_bytes()) continue;
                largest = &view.feed;
                visible = shard.visible;
            }
        }
        if (bytes <= all_rings_bytes_max) return;
        largest->lose(visible);
    }
}

void Tails::watch_shards() {
    for (auto& [id, shard] : shards_) {
        if (!std::exchange(shard.outdated, false)) continue;
        std::set<ObjectId> views;
        for (const auto& [view, followed] : shard.views)
            views.insert(view);
        const bool any = !views.empty() || !shard.streams.empty();
        shard.asked = any ? next_watch_++ : 0;
        outputs_.watch(*shard.port, shard.asked, std::move(views));
    }
}

// ---- turns ----------------------------------------------------------------------------------------------------------

bool Tails::has_more(const Tail& tail) const {
    if (tail.credit <= 0 || tail.phase == Phase::checking || tail.phase == Phase::building) return false;
    if (tail.topic == Topic::metrics) return false;  // by the clock
    const Shard& shard = shards_.at(tail.shard.value);
    if (tail.topic == Topic::stream) {
        if (tail.filtering) return false;
        const LogIndex touched = shard.streams.at(tail.object).touched;
        return tail.time_ms || tail.cursor.index <= touched || !tail.said_live;
    }
    const ViewFeed& feed = shard.views.at(tail.object).feed;
    if (!feed.begun()) return false;
    return tail.phase != Phase::following || !feed.holds(tail.place) || tail.place < feed.end();
}

void Tails::enqueue(Tail& tail) {
    if (tail.queued || !has_more(tail)) return;
    tail.queued = true;
    if (tail.not_before_us > parts_.clock.monotonic_us())
        delayed_.emplace(tail.not_before_us, tail.id);
    else
        ready_.push_back(tail.id);
}

void Tails::enqueue(const std::set<TailId>& tails) {
    for (const TailId id : tails)
        enqueue(tails_.at(id));
}

std::int64_t Tails::step() {
    watch_shards();
    const std::int64_t now_us = now_us_ = parts_.clock.monotonic_us();
    if (now_us >= next_tick_us_) {
        next_tick_us_ = now_us + tick_every_us;
        tick(now_us);
    }
    while (!delayed_.empty() && delayed_.begin()->first <= now_us) {
        ready_.push_back(delayed_.begin()->second);
        delayed_.erase(delayed_.begin());
    }
    for (int served = 0; served < served_at_once && !ready_.empty(); ++served) {
        const TailId id = ready_.front();
        ready_.pop_front();
        Tail* tail = find(id);
        if (tail == nullptr) continue;
        tail->queued = false;
        if (has_more(*tail)) serve(*tail);
    }
    unsent_gauge_.set(static_cast<double>(all_unsent_));
    watch_shards();
    for (auto& [id, shard] : shards_)
        if (!shard.streams.empty() || !shard.views.empty()) shard.port->hurry();
    return until_due(now_us);
}

std::int64_t Tails::until_due(std::int64_t now_us) const {
    if (!ready_.empty()) return 0;
    std::int64_t wait_us = clients_.empty() && shards_.empty() ? idle_wait_us : next_tick_us_ - now_us;
    if (!delayed_.empty()) wait_us = std::min(wait_us, delayed_.begin()->first - now_us);
    return std::max<std::int64_t>(wait_us, 0);
}

void Tails::tick(std::int64_t now_us) {
    check_catalog();
    end_expired_tokens();
    feed_.age();
    send_points();
    if (!tails_.empty()) {
        const catalog::HealthReport::Ptr health = parts_.catalog.health();
        for (auto& [id, tail] : tails_)
            if (tail.phase != Phase::checking && may_be_told(client_of(tail))) say_health(tail, *health);
    }
    for (auto& [id, client] : clients_) {
        // A WebSocket's pings are the loop's. Who has bytes on their way is not idle; who does not take them must not
        // get more, which would look like progress.
        if (client.is_socket || !client.began || client.unsent > 0) continue;
        if (now_us - client.said_us < beat_every_us) continue;
        std::string beat;
        append_sse_beat(beat, client.tails.empty() ? std::string() : beat_id(tails_.at(client.tails.begin()->second)));
        send(client, std::move(beat));
    }
    for (auto at = shards_.begin(); at != shards_.end();) {
        Shard& shard = at->second;
        for (auto view = shard.views.begin(); view != shard.views.end();) {
            const bool unused = view->second.tails.empty() && now_us - view->second.unused_since_us >= view_kept_us;
            shard.outdated |= unused;
            view = unused ? shard.views.erase(view) : std::next(view);
        }
        const bool idle = shard.streams.empty() && shard.views.empty() && !shard.outdated && shard.asked == 0;
        at = idle ? shards_.erase(at) : std::next(at);
    }
}

void Tails::serve(Tail& tail) {
    Client& client = client_of(tail);
    if (client.unsent >= client_unsent_max) return;  // credited() brings it back
    if (all_unsent_ >= all_unsent_max || (tail.waits_large && large_unsent_ >= large_unsent_max)) return starve(tail);
    if (tail.topic == Topic::view) return serve_view(tail);
    const LogIndex touched = shards_.at(tail.shard.value).streams.at(tail.object).touched;
    if (!tail.time_ms && tail.cursor.index > touched) {
        // Begins at the end: that needs no look at the log.
        EncodedPage nothing;
        nothing.from = nothing.next = tail.cursor;
        nothing.at_end = true;
        return serve_page(tail, nothing);
    }
    if (tail.where.empty()) return serve_stream(tail);
    start_filter(tail, false);
}

void Tails::starve(Tail& tail) {
    tail.queued = true;
    starved_.push_back(tail.id);
    if (now_us_ < next_complaint_us_) return;
    next_complaint_us_ = now_us_ + complain_every_us;
    outputs_.loop.post(TailsWait{all_unsent_ >= all_unsent_max ? 0 : large_page_bytes});
}

void Tails::after_batch(Tail& tail, bool caught_up) {
    if (caught_up) tail.not_before_us = now_us_ + batch_every_us;
    enqueue(tail);
}

// ---- streams --------------------------------------------------------------------------------------------------------

query::EventQuery Tails::next_events(const Tail& tail) const {
    query::EventQuery query;
    query.shard_dir = shards_.at(tail.shard.value).port->data_dir();
    query.stream = tail.object;
    query.limit = tail_page_events;
    query.bytes_max = tail_page_bytes;
    if (tail.time_ms) {
        query.from = query::EventQuery::From::append_time;
        query.append_time_ms = *tail.time_ms;
        query.cursor.log = tail.cursor.log;
    } else {
        query.from = query::EventQuery::From::cursor;
        query.cursor = tail.cursor;
        query.at = tail.at;
    }
    return query;
}

void Tails::serve_stream(Tail& tail) {
    const auto page = feed_.page(next_events(tail));
    if (!page) {
        const TailId id = tail.id;
        check_catalog();  // a stream that was dropped a moment ago, and the tail with it
        if (Tail* still = find(id)) end(*still, page.error());
        return;
    }
    serve_page(tail, *page.value());
}

// The page holds what comes at the tail's cursor.
void Tails::serve_page(Tail& tail, const EncodedPage& page) {
    Client& client = client_of(tail);
    const bool at_begin =
        tail.time_ms || (page.from.index == tail.cursor.index && page.from.ordinal == tail.cursor.ordinal);
    auto first = page.events.begin();
    if (!at_begin) first = std::ranges::lower_bound(page.events, tail.cursor, is_before, &EncodedPage::Event::cursor);
    const auto there = page.events.end() - first;
    const auto count = std::min<std::int64_t>(there, tail.credit);
    const auto events = std::span(first, first + count);
    const bool is_large = count > 0 && events.back().end - events.front().begin > large_page_bytes;
    tail.waits_large = is_large && large_unsent_ >= large_unsent_max;
    if (tail.waits_large) return starve(tail);  // it is read again
    tail.time_ms.reset();
    const bool whole = count == there;
    if (at_begin && page.skipped.any() && !is_at_beginning(tail)) {
        skipped_.add(static_cast<double>(page.skipped.events));
        const std::string members = concat(
            "\"events\":", page.skipped.uncounted || tail.customer ? "null" : std::to_string(page.skipped.events),
            R"(,"reason":"retention","from":")", tail.cursor.text(), '"');
        say(tail, "skipped", client.is_socket ? ',' + members : '{' + members + '}');
    }
    tail.cursor = whole ? page.next : (first + count)->cursor;
    tail.at = whole ? page.at : log::JournalPlace{};
    if (tail.credit != INT64_MAX) tail.credit -= count;
    // A kept page was at the end when it was read.
    const LogIndex touched = shards_.at(tail.shard.value).streams.at(tail.object).touched;
    const bool caught_up = whole && page.at_end && tail.cursor.index > touched;
    const bool says_live = caught_up && !tail.said_live;
    tail.said_live |= caught_up;
    const std::uint64_t looked_at = tail.where.empty() ? static_cast<std::uint64_t>(count) : page.scanned;
    sent_.add(static_cast<double>(count));
    if (looked_at > static_cast<std::uint64_t>(count))
        left_out_.add(static_cast<double>(looked_at - static_cast<std::uint64_t>(count)));
    std::string out;  // large events are written once, with room for what goes around them
    out.reserve((events.empty() ? 0 : events.back().end - events.front().begin) + events.size() * 64 + frame_bytes);
    if (client.is_socket) {
        if (count > 0 || says_live || !tail.where.empty()) {
            append_all(out, message_start("events", tail.client_id), ",\"events\":[");
            for (const auto& event : events) {
                if (out.back() != '[') out += ',';
                out += page.text_of(event);
            }
            out += concat("],\"next\":\"", tail.cursor.text(), "\",\"scanned\":", looked_at);
            out += caught_up ? ",\"at_end\":true}" : ",\"at_end\":false}";
        }
    } else {
        for (const auto& event : events)
            append_sse(out, {}, event.next.text(), page.text_of(event));
        if (says_live) append_sse(out, "live", tail.cursor.text(), "{\"cursor\":\"" + tail.cursor.text() + "\"}");
    }
    if (!out.empty()) send(client, std::move(out));
    after_batch(tail, caught_up);
}

void Tails::start_filter(Tail& tail, bool only_check) {
    FilterJob job;
    job.tail = tail.id;
    job.who = client_of(tail).open.who;
    job.only_check = only_check;
    job.unwanted = tail.unwanted = std::make_shared<std::atomic<bool>>(false);
    query::WhereQuery& query = job.query;
    query.stream = tail.name;
    query.is_table = parts_.catalog.snapshot()->view(tail.name) != nullptr;
    query.where = tail.where;
    query.scope = client_of(tail).open.streams;
    query.scan_max = tail.scan_max;
    query.timeout_ms = filter_timeout_ms;
    query.events = next_events(tail);
    query.events.limit = static_cast<std::uint32_t>(std::min<std::int64_t>(tail_page_events, tail.credit));
    tail.filtering = true;
    outputs_.filter.post(std::move(job));
}

void Tails::filtered(FilterDone&& done) {
    Tail* tail = find(done.tail);
    if (tail == nullptr) {  // it went while the step was under way
        --filtered_;
        return;
    }
    tail->filtering = false;
    check_catalog();
    if ((tail = find(done.tail)) == nullptr) return;
    if (tail->phase == Phase::checking) {
        if (done.page) return confirm(*tail);
        if (done.held && done.page.error().code == Errc::deadline) return start_filter(*tail, true);
        const Error error = bad_where(done.page.error());
        Client& client = client_of(*tail);
        if (client.is_socket) return end(*tail, error, error.position);
        return refuse(client, sql_problem_of(error, tail->where));
    }
    if (done.page) {
        tail->lost_files = 0;
        if (done.took_us < step_short_us) tail->scan_max = std::min(tail->scan_max * 2, scan_most);
        if (done.took_us > step_long_us) tail->scan_max = std::max(tail->scan_max / 2, 1u);
        return serve_page(*tail, encode(std::move(done.page).value(), tail->cursor, !tail->customer));
    }
    const Error& error = done.page.error();
    const bool fails = error.code == Errc::invalid_argument;  // over some event: those before it come first
    const bool less_may_do = fails || error.code == Errc::deadline || error.code == Errc::too_large;
    const bool lost_file = error.code == Errc::not_found && ++tail->lost_files < lost_files_max;
    const char* why = fails ? "where fails over" : "where takes too much for";
    if (less_may_do && !done.held && tail->scan_max == 1)
        return end(*tail, make_error(error.code, why, " the event at the cursor: ", error.detail));
    if (tail->customer && error.code == Errc::forbidden) return end(*tail, not_followable(tail->name));
    if (!less_may_do && !lost_file) return end(*tail, error);
    if (less_may_do && !done.held) tail->scan_max = std::max(tail->scan_max / 8, 1u);
    enqueue(*tail);
}

// ---- views ----------------------------------------------------------------------------------------------------------

void Tails::serve_view(Tail& tail) {
    Shard& shard = shards_.at(tail.shard.value);
    ViewFeed& feed = shard.views.at(tail.object).feed;
    bool is_behind = false;  // the client has rows, and of some that are gone nobody can tell it
    if (tail.phase == Phase::waiting) {
        tail.place = feed.end();
        is_behind = tail.from.kind == TailFrom::Kind::index && !feed.place_of(tail.from.cursor.index, tail.place);
        const bool follows = tail.from.kind == TailFrom::Kind::end || tail.from.kind == TailFrom::Kind::index;
        tail.phase = follows ? Phase::following : Phase::snapshot;
    }
    if (is_behind || (tail.phase == Phase::following && !feed.holds(tail.place))) {
        resyncs_.add();
        const bool is_socket = client_of(tail).is_socket;
        std::string members = is_socket ? "" : "{}";
        if (is_socket) append_view_columns(members, tail);
        say(tail, "resync", members);
        tail.phase = Phase::snapshot;
        tail.begins = true;
        tail.place = feed.end();
        tail.said_live = false;
    }
    const auto failed = [&, id = tail.id](const Error& error) {
        if (error.code == Errc::io || error.code == Errc::corrupt) shard.rows.reset();
        check_catalog();
        // Of a view that has gone a moment ago the catalog tells whether another took its place. It also tells
        // of a table's new columns.
        if (error.code == Errc::not_found || error.code == Errc::recovering) return;
        if (Tail* still = find(id))
            end(*still, still->customer && error.code == Errc::forbidden ? not_followable(still->name) : error);
    };
    if (!shard.rows) {
        auto opened = query::ViewRows::open(parts_.disk, shard.port->data_dir());
        if (!opened) return failed(opened.error());
        shard.rows = std::move(opened).value();
    }
    BatchRoom room;
    room.rows = std::min(view_batch_rows, static_cast<std::size_t>(tail.credit));
    room.large_bytes = large_unsent_ < large_unsent_max ? view_row_sent_max : 0;
    room.customer = tail.customer ? &*tail.customer : nullptr;
    tail.waits_large = false;
    if (tail.phase == Phase::snapshot) {
        auto page = feed.page(*shard.rows, tail.begins, tail.after, room);
        if (!page) return failed(page.error());
        if (page.value().held_back > 0) return hold_back(tail, page.value().held_back);
        tail.begins = false;
        tail.after = page.value().last_key;
        if (page.value().at_end) tail.phase = Phase::following;
        const bool caught_up = page.value().at_end && tail.place == feed.end();
        return serve_rows(tail, std::move(page).value(), "snapshot", caught_up);
    }
    if (tail.place == feed.end()) return serve_rows(tail, {}, "changes", true);
    auto batch = feed.changes(*shard.rows, tail.place, room);
    if (!batch) return failed(batch.error());
    if (batch.value().held_back > 0) return hold_back(tail, batch.value().held_back);
    tail.place = batch.value().next;
    serve_rows(tail, std::move(batch).value(), "changes", tail.place == feed.end());
}

// The next row is large: it is read again when there is room, or never.
void Tails::hold_back(Tail& tail, std::size_t row_bytes) {
    if (row_bytes > view_row_sent_max) {
        const auto mib = [](std::size_t bytes) { return concat((bytes + limits::mib - 1) / limits::mib, " MiB"); };
        return end(tail, make_error(Errc::too_large, "a row of the view ", tail.name, " takes ", mib(row_bytes),
                                    " as JSON, and a tail sends rows of ", mib(view_row_sent_max),
                                    " at most: ask for it with SQL"));
    }
    tail.waits_large = true;
    starve(tail);
}

void Tails::serve_rows(Tail& tail, EncodedRows&& rows, std::string_view phase, bool caught_up) {
    Client& client = client_of(tail);
    if (tail.credit != INT64_MAX) tail.credit -= static_cast<std::int64_t>(rows.ends.size());
    sent_.add(static_cast<double>(rows.ends.size()));
    const std::string place = place_text(tail);
    const bool says_live = caught_up && !tail.said_live;
    tail.said_live |= caught_up;
    if (client.is_socket) {
        std::string behind = concat("],\"phase\":\"", phase, "\",\"at_end\":", caught_up ? "true" : "false");
        if (!place.empty()) behind += ",\"index\":\"" + place + '"';
        if (rows.is_large()) {
            send(client, std::move(rows.text), message_start("rows", tail.client_id) + ",\"rows\":[", behind + '}');
        } else if (!rows.ends.empty() || says_live) {
            std::string out = ",\"rows\":[";
            for (std::size_t i = 0; i < rows.ends.size(); ++i) {
                if (i > 0) out += ',';
                out += rows.row(i);
            }
            say(tail, "rows", out + behind);
        }
    } else if (rows.is_large()) {
        std::string behind = "\n\n";
        if (says_live) append_sse(behind, "live", place, "{\"index\":\"" + place + "\"}");
        send(client, std::move(rows.text), place.empty() ? "data: " : "id: " + place + "\ndata: ", behind);
    } else {
        std::string out;
        for (std::size_t i = 0; i < rows.ends.size(); ++i)
            append_sse(out, {}, i + 1 == rows.ends.size() ? std::string_view(place) : std::string_view(), rows.row(i));
        if (says_live) append_sse(out, "live", place, "{\"index\":\"" + place + "\"}");
        if (!out.empty()) send(client, std::move(out));
    }
    after_batch(tail, caught_up);
}

// ---- metrics --------------------------------------------------------------------------------------------------------

void Tails::send_points() {
    if (metrics_tails_ == 0) return;
    const std::int64_t now_ms = parts_.history->last_ms();
    for (auto& [id, tail] : tails_) {
        if (tail.topic != Topic::metrics || tail.credit <= 0 || tail.point_ms >= now_ms) continue;
        if (client_of(tail).unsent >= client_unsent_max) continue;  // the next point tells more
        serve_metrics(tail);
    }
}

void Tails::serve_metrics(Tail& tail) {
    obs::History::Query query;
    query.series = tail.series;
    query.from_ms = parts_.history->last_ms();
    query.to_ms = query.from_ms + obs::History::second_ms;
    query.step_ms = obs::History::second_ms;
    const auto answer = parts_.history->read(query);
    if (!answer) return;
    std::string out = concat(",\"time\":", query.from_ms, ",\"values\":[");
    for (std::size_t i = 0; i < answer.value().values.size(); ++i) {
        if (i > 0) out += ',';
        append_point(out, answer.value().values[i].front());
    }
    tail.point_ms = query.from_ms;
    --tail.credit;
    sent_.add();
    say(tail, "point", out + ']');
}

// ---- saying ---------------------------------------------------------------------------------------------------------

void Tails::say_health(Tail& tail, const catalog::HealthReport& report) {
    if (tail.topic == Topic::metrics) return;
    const Client& client = client_of(tail);
    const catalog::Fault fault = report.shown_to(client.open.streams, report.worst_of(tail.name));
    const bool is_current = fault.health == catalog::Health::current;
    const bool has_cause = !is_current && !client.open.streams.is_limited();
    const std::pair now(fault.health, has_cause ? std::hash<std::string>()(fault.why) : 0);
    if (std::exchange(tail.said_health, now) == now) return;
    const std::string since = record::format_rfc3339(fault.since_ms), message = fault.message_for(client.open.streams);
    const RawJson null{"null"};
    const std::string object =
        json_object({{"health", std::string_view(enum_name(fault.health))},
                     fault.since_ms != 0 ? JsonMember("since", since) : JsonMember("since", null),
                     is_current ? JsonMember("message", null) : JsonMember("message", message)});
    say(tail, "health", client.is_socket ? ',' + object.substr(1, object.size() - 2) : object);
}

// A WebSocket's message {"op":event,"id":..} with further members, or a server-sent event with them as its data.
void Tails::say(Tail& tail, std::string_view event, std::string_view members) {
    Client& client = client_of(tail);
    if (client.is_socket) return send(client, concat(message_start(event, tail.client_id), members, '}'));
    std::string out;
    append_sse(out, event, {}, members);
    send(client, std::move(out));
}

// Framed in place: what is large leaves room for that (frame_bytes), and is not copied.
void Tails::send(Client& client, std::string&& payload, std::string_view before, std::string_view behind) {
    const std::size_t size = before.size() + payload.size() + behind.size();
    const bool is_chunk = !client.is_socket && !client.open.http10;
    std::string head;
    if (client.is_socket) append_ws_head(head, WsOpcode::text, size);
    if (is_chunk) append_chunk_head(head, size);
    head += before;
    payload.insert(0, head);
    payload += behind;
    if (is_chunk) payload += "\r\n";
    post(client, std::move(payload), false);
}

void Tails::count_unsent(Client& client, std::int64_t more) {
    const auto large = [&client] { return client.unsent > std::int64_t(large_page_bytes) ? client.unsent : 0; };
    large_unsent_ -= large();
    client.unsent += more;
    all_unsent_ += more;
    large_unsent_ += large();
}

void Tails::post(Client& client, std::string&& bytes, bool last, int status) {
    const auto size = static_cast<std::int64_t>(bytes.size());
    count_unsent(client, size);
    client.said_us = parts_.clock.monotonic_us();
    outputs_.loop.post(ReplyPart{.connection = client.open.connection,
                                 .bytes = std::move(bytes),
                                 .status = status,
                                 .last = last,
                                 .close = last && client.open.http10 && client.began});
}

}  // namespace weir::http
