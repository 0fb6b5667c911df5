#include "http/serving/tiles.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/text.h"
#include "query/query_log.h"
#include "record/time.h"
#include "record/time_math.h"
#include "sql/tile_query.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace weir::http {
namespace {

constexpr std::string_view usual_tile_range = "1h";
constexpr std::int64_t tile_range_ms_max = 100'000 * std::int64_t{86'400'000};
// With a sample this new, counter_rate() assumes that the other series go on.
constexpr std::int64_t live_sample_ms = 15'000;

// Keeps the first value of a result, if that is an integer.
class FirstInteger final : public query::ResultSink {
  public:
    explicit FirstInteger(query::ResultSink& client) : client_(client) {}
    bool columns(const std::vector<query::QueryColumn>&) override { return true; }
    bool row(const std::vector<store::Value>& values) override {
        if (values[0].type == store::ValueType::integer) value = values[0].integer;
        return true;
    }
    bool wanted() override { return client_.wanted(); }

    std::optional<std::int64_t> value;

  private:
    query::ResultSink& client_;
};

// The time that a query gets for one end of the range. Nothing: it does not read that end.
std::optional<std::int64_t> range_end_ms(const BoundQuery& query, std::string_view name) {
    CHECK(query.values.size() == query.endpoint->parameters.size());
    for (std::size_t i = 0; i < query.values.size(); ++i)
        if (query.endpoint->parameters[i].name == name) return record::parse_time_literal(query.values[i].text);
    return std::nullopt;
}

// Gives a text its parameters. `choices` may also have values that it does not use.
Result<BoundQuery> bind_used(std::string_view text, const TileChoices& choices, const auth::Grant* grant,
                             std::string_view binding) {
    Endpoint endpoint = TRY(Endpoint::of(text, choices.declared));
    TRY(check_variables_declared(endpoint, choices.declared));
    endpoint.binding = binding;
    Parameters used = choices.values;
    std::erase_if(used, [&endpoint](const auto& given) { return !endpoint.uses(given.first); });
    std::vector<query::OwnedValue> values = TRY(bind_values(endpoint, used, grant));
    return BoundQuery{.endpoint = std::make_shared<const Endpoint>(std::move(endpoint)),
                      .values = std::move(values),
                      .is_tile = true};
}

}  // namespace

Result<std::vector<apply::DeclaredParameter>> range_parameters(std::string_view range, std::int64_t now_ms) {
    const std::int64_t range_ms = record::parse_duration_ms(range).value_or(0);
    if (range_ms <= 0 || range_ms > tile_range_ms_max) return bad_input("range must be a duration, such as 1h or 7d");
    return std::vector<apply::DeclaredParameter>{
        {"from", apply::ParameterType::timestamp, true, record::format_rfc3339(now_ms - range_ms)},
        {"to", apply::ParameterType::timestamp, true, record::format_rfc3339(now_ms)}};
}

Result<TileChoices> read_choices(const apply::CatalogObject& dashboard, const Parameters& url, const auth::Grant* grant,
                                 std::int64_t now_ms) {
    const std::string_view stored_range = dashboard.body[apply::DashboardMember::range];
    const std::string range(parameter(url, "range").value_or(stored_range.empty() ? usual_tile_range : stored_range));
    TileChoices choices{TRY(range_parameters(range, now_ms)), {}, now_ms};
    for (apply::DeclaredParameter& one : apply::declared_variables(dashboard.body[apply::DashboardMember::variables]))
        choices.declared.push_back(std::move(one));
    for (const auto& [name, value] : url) {
        if (name == "range") continue;
        const auto known = name.starts_with("v.")
                               ? std::ranges::find(choices.declared, name.substr(2), &apply::DeclaredParameter::name)
                               : choices.declared.end();
        if (known == choices.declared.end()) return bad_input("unknown parameter " + printable(name.substr(0, 100)));
        // An empty value is the choice "All", which is NULL. bind_values() refuses it for a fixed variable.
        if (value.empty() && (grant == nullptr || grant->fixed_value(known->name) == nullptr))
            known->default_text.reset();
        else
            choices.values.emplace_back(known->name, value);
    }
    return choices;
}

Result<BoundQuery> bind_tile(std::string_view text, const TileChoices& choices, const auth::Grant* grant,
                             std::string_view binding) {
    const BoundQuery plain = TRY(bind_used(text, choices, grant, binding));
    std::string fitted = sql::with_whole_last_millisecond(text);
    // A query with a range of its own keeps its buckets.
    if (const auto from_ms = range_end_ms(plain, "from"))
        fitted = sql::with_fitting_buckets(fitted, range_end_ms(plain, "to").value_or(choices.now_ms) - *from_ms);
    for (std::size_t i = 0; i < plain.values.size(); ++i) {
        const apply::DeclaredParameter& one = plain.endpoint->parameters[i];
        // A list that a token fixes stays a parameter, because it must be compared by its spelling.
        if (!one.is_list || one.type != apply::ParameterType::text ||
            (grant != nullptr && grant->fixed_value(one.name) != nullptr))
            continue;
        std::vector<std::string> values;
        for (const Json& value : json_or_null<Json>(plain.values[i].text))
            values.push_back(value.get<std::string>());
        fitted = sql::with_listed_values(fitted, one.name, values);
    }
    return bind_used(fitted, choices, grant, binding);
}

Result<BoundQuery> bind_stored_tile(const apply::CatalogObject& dashboard, const std::string& text,
                                    const TileChoices& choices, const auth::Grant* grant,
                                    std::string_view viewer_zone) {
    BoundQuery query = TRY(bind_tile(text, choices, grant, stored_sql_of(dashboard, true).binding_of(text)));
    query.time_zone = dashboard.body[apply::DashboardMember::time_zone];
    if (query.time_zone == apply::zone_of_viewer) query.time_zone = viewer_zone;
    if (!query.time_zone.empty()) TRY(record::LocalClock::of(query.time_zone, record::sql_zone_table));
    if (same_text(query.time_zone, "UTC")) query.time_zone.clear();
    return query;
}

Status check_variables_declared(const Endpoint& endpoint, const std::vector<apply::DeclaredParameter>& declared) {
    for (const apply::DeclaredParameter& used : endpoint.parameters)
        if (std::ranges::count(declared, used.name, &apply::DeclaredParameter::name) == 0)
            return bad_input(concat(':', used.name, " is no variable of this dashboard; add it under Settings"));
    return {};
}

statement::Outcome execute_tile(const RouteContext& context, const auth::Caller& caller, statement::Request request,
                                query::ResultSink& sink) {
    const auto rate = sql::RateOverTime::find(request.text);
    if (!rate) return statement::execute(context.statements, caller, request, sink);
    // This item names the last parameter, so that a smaller query takes as many values as the tile's.
    const std::string last = request.parameters.empty() ? "" : concat(", ?", request.parameters.size(), " IS NULL");
    FirstInteger newest(sink), common(sink);
    const auto ask = [&](const std::string& text, FirstInteger& result) {
        statement::Request small = request;
        small.text = concat(query::QueryLog::page_mark, ' ', text);
        small.logged_text.clear();
        small.on_read = {};
        return statement::execute(context.statements, caller, small, result);
    };
    if (statement::Outcome outcome = ask(rate->newest_sample_query(last), newest); !outcome.summary) return outcome;
    if (newest.value && context.parts.clock.wall_ms() - *newest.value >= live_sample_ms)
        if (statement::Outcome outcome = ask(rate->common_end_query(*newest.value, last), common); !outcome.summary)
            return outcome;
    if (newest.value) request.text = rate->query_until(common.value.value_or(*newest.value));
    return statement::execute(context.statements, caller, request, sink);
}

}  // namespace weir::http
