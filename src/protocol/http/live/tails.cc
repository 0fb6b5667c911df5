// Who follows what: clients and tails as they come and go. What they are sent: tails_serve.cc.
#include "http/live/tails.h"

#include "auth/activity.h"
#include "base/check.h"
#include "base/json_text.h"
#include "definitions/customer_rows.h"
#include "http/detail/read_wait.h"
#include "http/detail/result_writer.h"
#include "http/live/live_text.h"

#include <algorithm>
#include <utility>

namespace weir::http {
namespace {

Head way_of(const LiveOpen& open, std::string_view date) {
    return {.keep_alive = open.keep_alive, .http10 = open.http10, .date = date, .headers = open.headers};
}

Error stopping() {
    return {Errc::shutting_down, "this node is leaving"};
}

}  // namespace

Tails::Tails(const ServerOptions& options, ServerParts parts, Outputs outputs)
    : options_(options),
      parts_(parts),
      outputs_(std::move(outputs)),
      feed_(parts.disk),
      tails_gauge_(parts.metrics.gauge("weir_tails", "Open tails and subscriptions")),
      token_tails_gauge_(parts.metrics.gauge("weir_token_tails", "Open tails of customers' tokens")),
      unsent_gauge_(parts.metrics.gauge("weir_tail_unsent_bytes", "Bytes on their way to readers of tails")),
      sent_(parts.metrics.counter("weir_tail_events_total", "Events, rows and points sent to tails")),
      skipped_(parts.metrics.counter("weir_tail_skipped_total", "Events that retention took before a tail read them")),
      left_out_(parts.metrics.counter("weir_tail_filtered_total", "Events that the `where` of a tail left out")),
      resyncs_(parts.metrics.counter("weir_tail_resyncs_total", "Tails of views that got all rows again")) {}

// ---- coming ---------------------------------------------------------------------------------------------------------

void Tails::open(LiveOpen&& open) {
    // What is left of an earlier request of the same connection has ended before this one could come.
    remove_client(open.connection);
    Client& client = clients_[open.connection.value];
    client.open = std::move(open);
    client.said_us = parts_.clock.monotonic_us();
    client.is_socket = client.open.route == RouteId::socket;
    if (client.is_socket) {
        client.began = true;
        if (stopping_) close_socket(client, WsClose::going_away, "this node is leaving");
        return;
    }
    if (const Status good = open_tail(client); !good) refuse(client, problem_of(good.error()));
}

Status Tails::open_tail(Client& client) {
    const LiveOpen& open = client.open;
    const Parameters parameters = TRY(parse_query(open.query));
    const bool is_view = open.route == RouteId::view_tail;
    for (const auto& [name, value] : parameters) {
        if (name == "token" && open.grant != nullptr) continue;
        if (name != "from" && (name != "where" || is_view))
            return make_error(Errc::invalid_argument, "unknown parameter ", name, "; this route takes from",
                              is_view ? "" : " and where");
    }
    Subscribe subscribe;
    subscribe.topic = is_view ? Topic::view : Topic::stream;
    subscribe.name = open.parameter;
    subscribe.credit = INT64_MAX;
    // A client that comes back sends the same URL: its `from` was for the first time.
    const std::string_view from =
        open.last_event_id.empty() ? parameter(parameters, "from").value_or("") : std::string_view(open.last_event_id);
    subscribe.from = TRY(is_view ? parse_view_from(from) : parse_stream_from(from));
    subscribe.where = parameter(parameters, "where").value_or("");
    return begin(client, 0, std::move(subscribe));
}

Status Tails::begin(Client& client, std::uint64_t client_id, Subscribe&& subscribe) {
    if (stopping_) return stopping();
    if (!parts_.catalog.home().ready()) return parts_.catalog.home().not_ready();
    if (subscribe.where.size() > query::where_bytes_max)
        return make_error(Errc::too_large, "where has more than ", query::where_bytes_max, " bytes");
    // Only a query applies the customer's filter to events.
    if (client.open.grant != nullptr && subscribe.topic == Topic::stream && subscribe.where.empty())
        subscribe.where = "true";
    TRY(check_room(client.open, !subscribe.where.empty()));
    Tail tail;
    tail.id = next_id_++;
    tail.client = client.open.connection;
    tail.client_id = client_id;
    tail.topic = subscribe.topic;
    tail.name = subscribe.name;
    tail.credit = subscribe.credit;
    tail.from = subscribe.from;
    if (client.open.grant != nullptr) TRY(admit_token(tail, definitions_with(parts_.catalog, tail.name)));
    if (tail.topic == Topic::stream) TRY(begin_stream(tail, subscribe));
    if (tail.topic == Topic::view) TRY(begin_view(tail, subscribe));
    if (tail.topic == Topic::metrics) TRY(begin_metrics(tail, subscribe));
    if (parts_.activity != nullptr && tail.topic != Topic::metrics)
        parts_.activity->note_read({client.open.peer, client.open.key}, "tail", tail.name);
    const TailId id = tail.id;
    Tail& kept = tails_.emplace(id, std::move(tail)).first->second;
    client.tails[client_id] = id;
    tails_gauge_.set(static_cast<double>(tails_.size()));
    if (kept.customer) token_tails_gauge_.set(static_cast<double>(++token_tails_));
    if (kept.topic != Topic::metrics) wait_for_own_writes(kept);
    if (kept.where.empty()) {
        confirm(kept);
    } else {
        ++filtered_;
        kept.phase = Phase::checking;
        start_filter(kept, true);
    }
    return {};
}

Status Tails::check_room(const LiveOpen& open, bool is_filtered) const {
    const auto check = [&](std::size_t all, std::size_t filtered, std::size_t share, std::string_view whose) -> Status {
        const std::size_t all_max = (options_.tails_max + share - 1) / share;
        const bool is_full = all >= all_max;
        if (!is_full && (!is_filtered || filtered < filtered_max / share)) return {};
        const char* const kind = is_full ? "" : open.grant != nullptr ? " of streams" : " with `where`";
        return make_error(Errc::overloaded, is_full ? all_max : filtered_max / share, " tails", kind, " are open",
                          whose, ", which is as many as there may be");
    };
    TRY(check(tails_.size(), filtered_, 1, ""));
    if (open.grant == nullptr) return {};
    std::size_t filtered_of_tokens = 0, own = 0, own_filtered = 0;
    for (const auto& [id, tail] : tails_) {
        if (!tail.customer) continue;
        const bool is_own = clients_.at(tail.client.value).open.who == open.who, has_filter = !tail.where.empty();
        filtered_of_tokens += has_filter;
        own += is_own;
        own_filtered += is_own && has_filter;
    }
    TRY(check(own, own_filtered, customer_share, " for this customer"));
    return check(token_tails_, filtered_of_tokens, tokens_share, " for tokens");
}

// Says which rows are those of the tail's customers.
Status Tails::admit_token(Tail& tail, const std::shared_ptr<const catalog::CatalogSnapshot>& all) {
    const LiveOpen& open = client_of(tail).open;
    CHECK(open.grant != nullptr);
    Result<FollowedRows> rows = FollowedRows::of(all, tail.topic, tail.name, open.streams, open.token_secret);
    if (!rows) return not_followable(tail.name);
    tail.customer = std::move(rows).value();
    return {};
}

void Tails::end_expired_tokens() {
    const std::int64_t now_ms = parts_.clock.wall_ms();
    std::vector<TailId> expired;
    for (const auto& [id, tail] : tails_)
        if (tail.customer && now_ms >= client_of(tail).open.grant->expires_at_ms) expired.push_back(id);
    for (const TailId id : expired)
        end_or_refuse(tails_.at(id), {Errc::unauthorised, "this token has expired; get a new one"});
}

Status Tails::begin_stream(Tail& tail, const Subscribe& subscribe) {
    const auto snapshot = catalog::within(definitions_with(parts_.catalog, tail.name), client_of(tail).open.streams);
    const auto stream = snapshot->stream(snapshot->declared_name(tail.name));
    if (!stream) return catalog::no_stream(*snapshot, tail.name);
    TRY(apply::check_customer_rows(*parts_.catalog.snapshot(), client_of(tail).open.streams, stream->name));
    shard::Handle& port = parts_.catalog.shard_of(*stream);
    tail.name = stream->name;
    tail.object = stream->id;
    tail.shard = port.id();
    tail.where = subscribe.where;
    tail.cursor.shard = stream->id.shard;
    tail.cursor.log = current_log(port.logs());
    const LogIndex visible = port.visible();
    const TailFrom& from = subscribe.from;
    if (from.kind == TailFrom::Kind::end) {  // of what is acknowledged, which may not be visible yet
        tail.cursor.index = LogIndex(port.committed().value + 1);
    } else if (from.kind == TailFrom::Kind::cursor) {
        if (from.cursor.shard != stream->id.shard) return bad_input("that cursor is of another shard");
        tail.cursor = TRY(check_place(from.cursor, port));
    } else if (from.kind == TailFrom::Kind::time) {
        tail.time_ms = from.time_ms;
    }
    Shard& shard = shard_of(port);
    shard.outdated |= shard.streams.empty() && shard.views.empty();
    Followed& followed = shard.streams[stream->id];
    followed.touched = std::max(followed.touched, visible);
    followed.tails.insert(tail.id);
    return {};
}

Status Tails::begin_view(Tail& tail, const Subscribe& subscribe) {
    const auto snapshot = catalog::within(definitions_with(parts_.catalog, tail.name), client_of(tail).open.streams);
    const auto view = snapshot->view(snapshot->declared_name(tail.name));
    if (!view) return catalog::no_view(*snapshot, tail.name);
    const sql::StreamScope& scope = client_of(tail).open.streams;
    TRY(apply::check_customer_rows(*parts_.catalog.snapshot(), scope, view->name));
    if (const catalog::HealthReport::Ptr health = parts_.catalog.health(); health->worst_of(view->name).has_no_rows)
        return Error{Errc::conflict, health->shown_to(scope, health->worst_of(view->name)).message_for(scope)};
    shard::Handle* port = &parts_.catalog.home();
    for (const auto& stream : snapshot->streams)
        if (stream.value->id == view->stream) port = &parts_.catalog.shard_of(*stream.value);
    Shard& shard = shard_of(*port);
    if (!shard.rows) shard.rows = TRY(query::ViewRows::open(parts_.disk, port->data_dir()));
    query::ViewShape shape = TRY(shard.rows->shape(view->name));
    // OR REPLACE may have given the name to a view of another stream, which the snapshot does not show yet.
    if (shape.id != view->id &&
        (scope.is_limited() || (scope.is_for_no_customer() && apply::has_any_customer_rows(*snapshot->objects))))
        return make_error(Errc::building, "view ", view->name, " is being replaced");
    tail.name = view->name;
    tail.object = shape.id;
    tail.shard = port->id();
    tail.cursor.log = current_log(port->logs());
    tail.phase = Phase::waiting;
    if (subscribe.from.kind == TailFrom::Kind::index) {
        if (subscribe.from.cursor.shard != port->id()) return bad_input("that index is of another shard");
        TRY(check_place(subscribe.from.cursor, *port, true));
    }
    auto found = shard.views.find(shape.id);
    if (found == shard.views.end()) {
        const ObjectId view_id = shape.id;
        found = shard.views.emplace(view_id, FollowedView{ViewFeed(std::move(shape)), {}, 0}).first;
        shard.outdated = true;
    } else if (found->second.feed.shape().version != shape.version) {
        found->second.feed.redefine(std::move(shape), port->visible());
    }
    found->second.tails.insert(tail.id);
    return {};
}

Status Tails::begin_metrics(Tail& tail, const Subscribe& subscribe) {
    if (client_of(tail).open.streams.is_limited())
        return Error{Errc::forbidden, "metrics are about the whole server, and this key is limited to some streams"};
    if (parts_.history == nullptr) return Error{Errc::unsupported, "this server keeps no history of its metrics"};
    const auto& known = parts_.history->series();
    for (const std::string& name : subscribe.series) {
        const auto found = std::ranges::find(known, name, &obs::SeriesSpec::name);
        if (found == known.end()) return make_error(Errc::not_found, "there is no series ", name);
        tail.series.push_back(static_cast<std::size_t>(found - known.begin()));
    }
    for (std::size_t i = 0; subscribe.series.empty() && i < known.size(); ++i)
        tail.series.push_back(i);
    ++metrics_tails_;
    return {};
}

// CREATE OR REPLACE made the tail's view anew. It goes on with that one, as who comes back from a time before it does:
// told to forget its rows, it gets them all.
void Tails::follow_successor(Tail& tail) {
    const ObjectId before = tail.object;
    Subscribe again;
    again.from.kind = TailFrom::Kind::index;
    again.from.cursor.shard = tail.shard;
    const Status begun = begin_view(tail, again);
    if (!begun && begun.error().code == Errc::building) {
        tail.phase = Phase::building;  // the catalog changes when it is built
        return;
    }
    if (!begun) return end(tail, begun.error());
    if (tail.object != before) leave_view(shards_.at(tail.shard.value), before, tail.id);
    tail.from = again.from;
    enqueue(tail);
}

void Tails::leave_view(Shard& shard, ObjectId view, TailId tail) {
    const auto followed = shard.views.find(view);
    if (followed == shard.views.end()) return;
    followed->second.tails.erase(tail);
    followed->second.unused_since_us = parts_.clock.monotonic_us();
}

// Who writes and then tails finds what was acknowledged as anybody who reads does: before "live", and not behind "end".
void Tails::wait_for_own_writes(Tail& tail) {
    Shard& shard = shards_.at(tail.shard.value);
    const LogIndex committed = shard.port->committed();
    const bool begins_behind = tail.topic == Topic::stream && !tail.time_ms && tail.cursor.index > committed;
    if (begins_behind || shard.visible >= committed) return;
    tail.not_before_us = parts_.clock.monotonic_us() + own_writes_wait_ms * 1000;
    tail.waits_for = committed;
    shard.early.emplace(committed, tail.id);
}

// From here on the client knows that it is one.
void Tails::confirm(Tail& tail) {
    Client& client = client_of(tail);
    if (tail.phase == Phase::checking) tail.phase = Phase::following;
    if (!client.is_socket) {
        if (client.open.head_only) return answer(client, {.content_type = "text/event-stream"});
        client.began = true;
        const std::string date = http_date(parts_.clock.wall_ms());
        post(client, streamed_head("text/event-stream", way_of(client.open, date)), false);
        std::string first = "retry: 1000\n";
        append_sse_beat(first, beat_id(tail));
        send(client, std::move(first));
    } else {
        std::string members;
        if (tail.topic == Topic::stream) {
            // Where a time stands is known with the first page, which says it.
            if (!tail.time_ms) append_member(members, "cursor", tail.cursor.text());
        } else if (tail.topic == Topic::view) {
            append_view_columns(members, tail);
        } else {
            std::vector<std::string_view> names;
            for (const std::size_t series : tail.series)
                names.push_back(parts_.history->series()[series].name);
            members = ",\"series\":" + json_strings(names);
        }
        say(tail, "subscribed", members);
    }
    say_health(tail, *parts_.catalog.health());
    if (tail.topic == Topic::metrics) send_points();  // the newest there is: the next may be a second away
    enqueue(tail);
}

// ---- hearing --------------------------------------------------------------------------------------------------------

bool Tails::may_be_told(const Client& client) const {
    return client.unsent < client_unsent_max && all_unsent_ < all_unsent_max;
}

void Tails::text(ConnectionId connection, std::string&& message) {
    const auto found = clients_.find(connection.value);
    if (found == clients_.end() || !found->second.is_socket) return;
    Client& client = found->second;
    if (client.unheard.empty() && may_be_told(client)) return hear(client, message);
    unheard_bytes_ += message.size() + Flow::message_cost;
    client.unheard.push_back(std::move(message));
    unheard_.insert(connection.value);
    if (unheard_bytes_ > all_unheard_max)
        close_socket(client, WsClose::try_again, "too many clients read nothing of what they are told");
}

// Those that have read what they were told, or may be told again.
void Tails::hear_on() {
    for (auto at = unheard_.begin(); at != unheard_.end();) {
        Client& client = clients_.at(*at);
        while (!client.unheard.empty() && may_be_told(client)) {
            const std::string message = std::move(client.unheard.front());
            client.unheard.pop_front();
            unheard_bytes_ -= message.size() + Flow::message_cost;
            hear(client, message);
        }
        at = client.unheard.empty() ? unheard_.erase(at) : std::next(at);
    }
}

void Tails::hear(Client& client, std::string_view message) {
    const std::size_t cost = message.size() + Flow::message_cost;
    const std::size_t before = client.open.flow->incoming.fetch_sub(cost);
    if (before > Flow::incoming_max && before - cost <= Flow::incoming_max)
        outputs_.loop.post(SocketRoom{client.open.connection});
    std::uint64_t id = 0;
    auto request = parse_ws_request(message, id);
    const auto answer = [&](std::string_view op, const Error& error) {
        std::string out = "{";
        append_members(out, {{"op", op}, {"id", id}, {"code", errc_name(error.code)}, {"detail", error.detail}});
        append_log_change(out, resume_cursor(error));
        if (error.position >= 0) append_member(out, "position", error.position);
        send(client, out + '}');
    };
    if (!request) return answer("error", request.error());
    const auto tail = client.tails.find(id);
    switch (request.value().op) {
        case WsRequest::Op::subscribe: {
            if (tail != client.tails.end())
                return answer("error", {Errc::conflict,
                                        R"(a subscription has this id; ids are free again after "end" or "unsub")"});
            if (client.tails.size() >= socket_tails_max)
                return answer("end",
                              {Errc::overloaded, concat("one WebSocket takes ", socket_tails_max, " subscriptions")});
            const Status begun = begin(client, id, std::move(request.value().subscribe));
            if (!begun) answer("end", begun.error());
            return;
        }
        case WsRequest::Op::unsubscribe:
            if (tail != client.tails.end()) remove(tail->second);
            return;
        case WsRequest::Op::credit:
            if (tail == client.tails.end()) return;  // it has ended meanwhile
            Tail& more = tails_.at(tail->second);
            more.credit = std::min(more.credit + request.value().credit, credit_max);
            enqueue(more);
            return;
    }
}

// ---- going ----------------------------------------------------------------------------------------------------------

// Before anything of a tail was said: an ordinary answer.
void Tails::refuse(Client& client, const Problem& problem) {
    answer(client, tail_refusal(problem, client.open.is_event_source));
}

// By its standard an EventSource gives up for good after a 503, and comes back with its place after the end of a 200.
Answer tail_refusal(const Problem& problem, bool is_event_source) {
    if (!is_event_source || !problem.retryable) return answer_of(problem);
    return {.content_type = "text/event-stream",
            .body = concat(": ", problem.code, "\nretry: ", problem.retry_after_s, "000\n\n")};
}

void Tails::answer(Client& client, Answer whole) {
    CHECK(!client.began);
    const std::string date = http_date(parts_.clock.wall_ms());
    const int status = whole.status;
    std::string out = whole_answer(std::move(whole), way_of(client.open, date), client.open.head_only);
    post(client, std::move(out), true, status);
    remove_client(client.open.connection);
}

void Tails::close_socket(Client& client, WsClose code, std::string_view reason) {
    post(client, ws_close_frame(code, reason), true);
    remove_client(client.open.connection);
}

void Tails::end_or_refuse(Tail& tail, const Error& error) {
    Client& client = client_of(tail);
    client.began ? end(tail, error) : refuse(client, problem_of(error));
}

void Tails::end(Tail& tail, const Error& error, std::int64_t position) {
    Client& client = client_of(tail);
    std::string members = client.is_socket ? "" : "{";
    append_members(members, {{"code", errc_name(error.code)}, {"detail", error.detail}});
    if (position >= 0) append_member(members, "position", position);
    if (const std::string place = place_text(tail); !place.empty()) append_member(members, "cursor", place);
    if (client.is_socket) {
        say(tail, "end", members);
        return remove(tail.id);
    }
    std::string last, chunks;
    append_sse(last, "end", {}, members + '}');
    append_chunk(chunks, last);
    post(client, client.open.http10 ? std::move(last) : chunks + "0\r\n\r\n", true);
    remove_client(tail.client);
}

void Tails::remove(TailId id) {
    const auto found = tails_.find(id);
    if (found == tails_.end()) return;
    Tail& tail = found->second;
    if (tail.unwanted) tail.unwanted->store(true);
    if (!tail.where.empty() && !tail.filtering) --filtered_;  // else its step still takes the place: filtered()
    if (tail.topic == Topic::metrics) --metrics_tails_;
    if (tail.customer) token_tails_gauge_.set(static_cast<double>(--token_tails_));
    if (const auto at = shards_.find(tail.shard.value); at != shards_.end() && tail.topic != Topic::metrics) {
        Shard& shard = at->second;
        shard.early.erase({tail.waits_for, id});
        if (const auto stream = shard.streams.find(tail.object); stream != shard.streams.end()) {
            stream->second.tails.erase(id);
            if (stream->second.tails.empty()) {
                feed_.forget(tail.object);
                shard.streams.erase(stream);
                shard.outdated |= shard.streams.empty() && shard.views.empty();
            }
        }
        leave_view(shard, tail.object, id);
    }
    if (const auto client = clients_.find(tail.client.value); client != clients_.end())
        client->second.tails.erase(tail.client_id);
    tails_.erase(found);  // what is queued of it finds nothing
    tails_gauge_.set(static_cast<double>(tails_.size()));
}

void Tails::remove_client(ConnectionId id) {
    const auto found = clients_.find(id.value);
    if (found == clients_.end()) return;
    while (!found->second.tails.empty())
        remove(found->second.tails.begin()->second);
    count_unsent(found->second, -found->second.unsent);
    for (const std::string& message : found->second.unheard)
        unheard_bytes_ -= message.size() + Flow::message_cost;
    unheard_.erase(id.value);
    clients_.erase(found);
}

void Tails::stop() {
    stopping_ = true;
    while (!tails_.empty())
        end_or_refuse(tails_.begin()->second, stopping());
    while (!clients_.empty())  // only WebSockets are left
        close_socket(clients_.begin()->second, WsClose::going_away, "this node is leaving");
}

// Streams that are not there any more, or are others of the same name; views that are gone, replaced or altered.
void Tails::check_catalog() {
    auto now = parts_.catalog.snapshot();
    if (now == seen_catalog_) return;
    seen_catalog_ = std::move(now);
    const auto is_altered = [this](const Tail& tail) {
        const record::StreamPtr table = seen_catalog_->source(tail.name);
        const auto shard = shards_.find(tail.shard.value);
        if (table == nullptr || shard == shards_.end() || !shard->second.views.contains(tail.object)) return false;
        const query::ViewShape& shape = shard->second.views.at(tail.object).feed.shape();
        if (!table->view) return shape.version < table->version;
        // The catalog has no version of a view, so the names tell of a RENAME COLUMN.
        return std::ranges::mismatch(shape.columns, table->schema.columns, {}, &query::QueryColumn::name,
                                     &record::Column::name)
                   .in1 != shape.columns.end();
    };
    std::vector<TailId> gone, replaced, denied;
    for (auto& [id, tail] : tails_) {
        const std::optional<FollowedRows> customer_before = tail.customer;
        if (tail.customer && !admit_token(tail, seen_catalog_)) {
            denied.push_back(id);
        } else if (!apply::check_customer_rows(*seen_catalog_, clients_.at(tail.client.value).open.streams,
                                               tail.name) &&
                   tail.topic != Topic::metrics) {
            denied.push_back(id);
        } else if (tail.topic == Topic::stream) {
            const auto stream = seen_catalog_->stream(tail.name);
            if (!stream || stream->id != tail.object) gone.push_back(id);
        } else if (tail.topic == Topic::view) {
            const auto view = seen_catalog_->view(tail.name);
            if (!view)
                gone.push_back(id);
            else if (view->id != tail.object || is_altered(tail) ||
                     (customer_before && !customer_before->has_same_owners(*tail.customer)))
                replaced.push_back(id);
        }
    }
    for (const TailId id : denied)
        if (Tail* tail = find(id))
            end_or_refuse(*tail, tail->customer ? not_followable(tail->name) : apply::needs_customer(tail->name));
    for (const TailId id : replaced)
        if (Tail* tail = find(id)) follow_successor(*tail);
    for (const TailId id : gone) {
        Tail* tail = find(id);
        if (tail == nullptr) continue;
        const bool is_renamed =
            tail->topic == Topic::stream && catalog::find_stream(*seen_catalog_, tail->name, tail->object) != nullptr;
        end_or_refuse(*tail, {Errc::not_found, concat(tail->topic == Topic::stream ? "the stream " : "the view ",
                                                      tail->name, is_renamed ? " was renamed" : " was dropped")});
    }
}

Tails::Tail* Tails::find(TailId id) {
    const auto found = tails_.find(id);
    return found == tails_.end() ? nullptr : &found->second;
}

Tails::Shard& Tails::shard_of(shard::Handle& port) {
    Shard& shard = shards_[port.id().value];
    if (shard.port == nullptr) {
        shard.port = &port;
        shard.visible = port.visible();
    }
    return shard;
}

// Asked for the beginning, and sent nothing yet. That is where retention left it: what it took before is nobody's loss.
bool Tails::is_at_beginning(const Tail& tail) {
    return tail.topic == Topic::stream && tail.from.kind == TailFrom::Kind::beginning && tail.cursor.index.value == 0;
}

// Who comes back without an id asks as the first time: for the beginning, and not for a cursor and what is gone since.
std::string Tails::beat_id(const Tail& tail) const {
    return is_at_beginning(tail) ? std::string() : place_text(tail);
}

// What a client sends to go on from here; empty: nothing would do that yet.
std::string Tails::place_text(const Tail& tail) const {
    if (tail.topic == Topic::stream) {
        if (tail.time_ms) return {};
        query::Cursor cursor = tail.cursor;
        // There is nothing between the cursor and what is visible: a later cursor outlives retention longer.
        const Shard& shard = shards_.at(tail.shard.value);
        const auto followed = shard.streams.find(tail.object);
        if (followed != shard.streams.end() && cursor.index > followed->second.touched && shard.visible >= cursor.index)
            cursor = {cursor.shard, LogIndex(shard.visible.value + 1), 0, cursor.log};
        return cursor.text();
    }
    if (tail.topic == Topic::view && tail.phase == Phase::following) {
        const Shard& shard = shards_.at(tail.shard.value);
        const auto view = shard.views.find(tail.object);
        if (view == shard.views.end() || tail.place != view->second.feed.end()) return {};
        return query::Cursor{tail.shard, shard.visible, 0, tail.cursor.log}.index_text();
    }
    return {};
}

void Tails::append_view_columns(std::string& members, const Tail& tail) const {
    append_name(members, "columns");
    append_columns(members, shards_.at(tail.shard.value).views.at(tail.object).feed.shape().columns);
}

}  // namespace weir::http
