#include "server/resume.h"

#include "binder/tokens.h"
#include "definitions/archive_objects.h"
#include "definitions/sink_holds.h"
#include "login/stored.h"
#include "obs/log.h"
#include "record/time.h"
#include "statement/execute.h"

#include <chrono>
#include <string>
#include <utility>

namespace weir::server {
namespace {

constexpr std::chrono::milliseconds resume_catch_up_max{5'000};

class TextRows final : public query::ResultSink {
  public:
    bool columns(const std::vector<query::QueryColumn>&) override { return true; }
    bool row(const std::vector<store::Value>& values) override {
        std::vector<std::string>& texts = rows.emplace_back();
        for (const store::Value& value : values)
            texts.emplace_back(value.text);
        return true;
    }

    std::vector<std::vector<std::string>> rows;
};

Result<std::vector<std::vector<std::string>>> own_rows(const statement::Context& context, const auth::Caller& caller,
                                                       std::string query) {
    statement::Request request{.text = std::move(query)};
    request.arrived_us = context.clock.monotonic_us();
    request.pool = &context.own_queries;
    request.stays_here = true;
    TextRows sink;
    TRY(statement::execute(context, caller, request, sink).summary);
    return std::move(sink.rows);
}

void add_expiring_streams(const statement::Context& context, const auth::Caller& caller,
                          const catalog::CatalogSnapshot& present, bool detaches, std::vector<http::HeldBack>& held) {
    const apply::StreamHolds holds = detaches ? apply::StreamHolds() : apply::stream_holds(*present.objects);
    const std::int64_t now_ms = std::max(context.catalog.home().append_clock_ms(), context.clock.wall_ms());
    for (const auto& [name, stream] : present.streams) {
        if (stream->is_table() || stream->retain_ms >= now_ms) continue;
        const std::string before = record::format_rfc3339(now_ms - stream->retain_ms);
        const auto old = own_rows(
            context, caller,
            concat("SELECT 'old' FROM ", sql::quoted_name(name), " WHERE _append_time < '", before, "' LIMIT 1"));
        if (old && old.value().empty()) continue;
        held.push_back({"stream", name,
                        concat(old ? "loses" : "may lose", " its events from before ", before, " to RETAIN ",
                               record::format_duration(stream->retain_ms),
                               holds.contains(stream->id) ? ", once its lossless sinks have written them" : "")});
    }
}

Status silence_alerts(const statement::Context& context, const auth::Caller& caller,
                      const catalog::CatalogSnapshot& present) {
    constexpr std::int64_t ten_years_ms = 3'650 * std::int64_t{86'400'000};
    sql::ChangeAlert silence;
    silence.verb = sql::ChangeAlert::Verb::silence;
    silence.for_ms = ten_years_ms;
    for (const auto& [name, object] : apply::objects_of(*present.objects, *apply::find_catalog_kind("alert"))) {
        silence.name = name;
        TRY(context.change_alert(silence, caller));
    }
    return {};
}

}  // namespace

Result<std::vector<http::HeldBack>> resume(const statement::Context& context, connect::Connectors& connectors,
                                           const auth::Caller& caller, bool is_confirmed, bool detaches) {
    shard::Handle& home = context.catalog.home();
    if (!home.ready()) return home.not_ready();
    if (!TRY(home.catch_up(resume_catch_up_max)))
        return Error{Errc::recovering, "this node is behind; nothing was changed: send it again"};
    const auto present = context.catalog.snapshot();
    if (!apply::is_held(*present->objects))
        return make_error(Errc::conflict, "shard ", home.id().value, " is not on hold, so there is nothing to resume");

    std::vector<http::HeldBack> held;
    const auto add_objects = [&](std::string_view kind, const char* effect) {
        for (const auto& [name, object] : apply::objects_of(*present->objects, *apply::find_catalog_kind(kind)))
            held.push_back({std::string(kind), std::string(name), effect});
    };
    add_objects(login::key_kind, "is accepted again");
    add_objects(apply::dashboard_link_kind, "opens its dashboard again");
    const auto sources = TRY(own_rows(context, caller, "SELECT name, connection FROM sys.sources ORDER BY name"));
    for (const std::vector<std::string>& source : sources)
        held.push_back({"source", source[0],
                        detaches ? "is paused, and gives up its slot if it has one" : "connects to " + source[1]});
    const auto sinks = TRY(
        own_rows(context, caller, "SELECT name, relation FROM sys.sinks WHERE held_bytes IS NOT NULL ORDER BY name"));
    for (const std::vector<std::string>& sink : sinks)
        held.push_back({"sink", sink[0],
                        detaches ? "is paused, and the events of " + sink[1] + " expire without waiting for it"
                                 : "keeps the events of " + sink[1] + " from expiring, until you resume or drop it"});
    add_objects("alert", detaches ? "is silenced" : "is checked, and sends its messages");
    add_expiring_streams(context, caller, *present, detaches, held);
    if (!is_confirmed) return held;
    const apply::CatalogKind& archive_kind = *apply::find_catalog_kind(apply::archive_kind_name);
    if (detaches) {
        TRY(connectors.detach_all());
        TRY(silence_alerts(context, caller, *present));
        // The copy's own history must not be a successor, or archive.restore would prefer it to the original's.
        if (apply::archive_history(*present->objects))
            TRY(context.catalog.drop_object(archive_kind, apply::archive_history_name));
    }
    TRY(context.catalog.drop_object(archive_kind, apply::archive_hold_name));
    obs::log(obs::Level::warning, "hold_ended", {{"key", caller.name}});
    return held;
}

}  // namespace weir::server
