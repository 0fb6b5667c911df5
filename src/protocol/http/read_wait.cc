#include "http/detail/read_wait.h"

#include "base/number_text.h"
#include "base/text.h"
#include "definitions/customer_rows.h"
#include "record/time.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace weir::http {
namespace {

// One thread serves all tails, and they wait with the one that begins.
constexpr std::chrono::milliseconds tail_wait_max{500};

}  // namespace

std::optional<std::int64_t> parse_unsigned(std::string_view text, std::int64_t max) {
    const auto value = number_from<std::int64_t>(text);
    return value && text[0] != '-' && *value <= max ? value : std::nullopt;
}

Result<std::vector<ShardIndex>> parse_min_index(std::string_view text) {
    constexpr std::size_t shards_max = 64;
    Error bad{Errc::invalid_argument, "min_index is shard:index, several joined by commas: \"0:17\""};
    std::vector<ShardIndex> out;
    while (true) {
        const std::string_view one = text.substr(0, text.find(','));
        const std::size_t colon = one.find(':');
        if (colon == std::string_view::npos || out.size() == shards_max) return bad;
        const auto shard = parse_unsigned(one.substr(0, colon), UINT16_MAX);
        const auto index = parse_unsigned(one.substr(colon + 1), INT64_MAX);
        if (!shard || !index) return bad;
        out.push_back({ShardId(static_cast<std::uint16_t>(*shard)), LogIndex(static_cast<std::uint64_t>(*index))});
        if (one.size() == text.size()) return out;
        text.remove_prefix(one.size() + 1);
    }
}

std::shared_ptr<const catalog::CatalogSnapshot> definitions_with(catalog::Catalog& catalog, std::string_view name) {
    auto present = catalog.snapshot();
    if (catalog.home().knows_read_index() || present->streams.find(name) || present->views.find(name)) return present;
    (void)catalog.home().catch_up(tail_wait_max);
    return catalog.snapshot();
}

Result<query::Cursor> check_place(query::Cursor place, shard::Handle& shard, bool is_of_view) {
    const auto is_within = [&place](LogIndex end) {
        return place.index <= end || (place.index.value - end.value == 1 && place.ordinal == 0);
    };
    const Logs logs = shard.logs();
    if (const std::uint32_t log = std::exchange(place.log, current_log(logs)); log != place.log) {
        const std::optional<LogIndex> common = end_of_log(logs, log);
        if (common && (is_of_view ? place.index <= *common : is_within(*common))) return place;
        if (!common || is_of_view) return log_changed("beginning");
        return log_changed(query::Cursor{place.shard, LogIndex(common->value + 1), 0, place.log}.text());
    }
    const LogIndex end = shard.known_end();
    if (is_within(end)) return place;
    const Result<LogIndex> confirmed = shard.read_index(tail_wait_max);
    if (confirmed && is_within(confirmed.value())) return place;
    if (!confirmed) {
        return make_error(Errc::recovering, "this node knows the log up to ", index_text(shard.id(), end),
                          ", not up to ", index_text(place.shard, place.index),
                          ": try again. If this lasts, the cursor is from before a restore");
    }
    return make_error(Errc::invalid_argument, "the position ", index_text(place.shard, place.index),
                      " is beyond the end of the log, which is at ", index_text(shard.id(), end),
                      ". It is from before the data was deleted or restored: set `from` to beginning, end or a time");
}

std::string freshness_fields(const statement::Freshness& freshness) {
    std::string fields = freshness.is_current() ? "" : "X-Behind: true\r\n";
    if (freshness.stale_ms) fields += concat("Weir-Stale-Ms: ", *freshness.stale_ms, "\r\n");
    return fields;
}

std::string health_fields(const catalog::Fault& fault) {
    if (fault.health == catalog::Health::current) return {};
    std::string fields = concat("Weir-Health: ", enum_name(fault.health), "\r\n");
    if (fault.since_ms != 0) fields += concat("Weir-Health-Since: ", record::format_rfc3339(fault.since_ms), "\r\n");
    return fields;
}

// On a node that has to ask a leader, catch_up_with_leader() has said it already.
std::string wait_and_say_if_behind(const RouteContext& context, const Call& call, shard::Handle& shard) {
    return freshness_fields({.is_behind = !wait_for_own_writes(context, call, shard) && shard.knows_read_index()});
}

std::string catch_up_with_leader(const RouteContext& context) {
    return freshness_fields(statement::catch_up_with_leader(context.statements));
}

Result<std::unique_ptr<store::Reader>> open_tables(const RouteContext& context, const shard::Handle& shard) {
    return store::Reader::open(shard.data_dir() + "/view.db",
                               [&clock = context.parts.clock] { return clock.monotonic_us(); });
}

Result<CalledStream> called_stream(const RouteContext& context, const Call& call) {
    // Before the name: a node that is still reading its log does not know its streams.
    TRY(statement::check_ready(context.statements));
    const auto snapshot = catalog::within(context.parts.catalog.snapshot(), call.caller.streams);
    const record::StreamPtr stream = snapshot->stream(snapshot->declared_name(call.parameter));
    if (!stream) return catalog::no_stream(*snapshot, call.parameter);
    return CalledStream{snapshot, stream, context.parts.catalog.shard_of(*stream)};
}

Status check_reads_customers(const RouteContext& context, const Call& call) {
    Status allowed = apply::check_customer_rows(*context.parts.catalog.snapshot(), call.caller.streams, call.parameter);
    if (!allowed)
        context.statements.auth.note(auth::Failure::role, call.caller, call.parameter, "it names no customer");
    return allowed;
}

std::optional<std::int64_t> parse_time(std::string_view text, std::int64_t now_ms) {
    if (const auto time = record::parse_time(text)) return time;
    if (const auto ms = parse_unsigned(text, INT64_MAX)) return *ms;  // 0, or another too small to be a time
    if (const auto age = record::parse_duration_ms(text)) return std::max<std::int64_t>(now_ms - *age, 0);
    return std::nullopt;
}

Status check_known(const Parameters& parameters, std::initializer_list<std::string_view> known) {
    for (const auto& [name, value] : parameters) {
        if (std::ranges::count(known, name) > 0) continue;
        const std::string taken = known.size() == 0 ? "none" : join_with({known.begin(), known.end()}, ", ");
        return bad_input("unknown parameter " + name + "; this route takes " + taken);
    }
    return {};
}

Result<bool> flag_parameter(const Parameters& parameters, std::string_view name) {
    const std::string_view text = parameter(parameters, name).value_or("false");
    if (text != "true" && text != "false") return bad_input(concat(name, " is true or false"));
    return text == "true";
}

Result<std::int64_t> parse_count(std::string_view name, std::string_view text, std::int64_t max) {
    const std::int64_t count = parse_unsigned(text, max).value_or(0);
    if (count == 0) return bad_input(concat(name, " is a number from 1 to ", max));
    return count;
}

std::optional<std::string_view> filled_parameter(const Parameters& parameters, std::string_view name) {
    const auto text = parameter(parameters, name);
    return text == "" ? std::nullopt : text;
}

}  // namespace weir::http
