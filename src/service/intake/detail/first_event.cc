#include "intake/detail/first_event.h"

#include "base/json.h"
#include "base/json_cursor.h"
#include "base/limits.h"
#include "record/log_layout.h"
#include "record/time.h"
#include "sql/stream_defaults.h"
#include "sql/stream_statements.h"

#include <algorithm>
#include <array>
#include <memory>
#include <set>
#include <utility>

namespace weir::intake {
namespace {

using catalog::Undeclared;

// The first object of the text, up to its last brace; as far as it goes where there is none.
std::string_view first_object(std::string_view text) {
    text.remove_prefix(std::min(text.find('{'), text.size()));
    const std::string_view object = JsonCursor(text).skip();
    return object.empty() ? text : object;
}

// As a TEXT column reads it: a number is one, too.
bool is_id(const Json& event, const char* name) {
    const auto found = event.find(name);
    if (found == event.end()) return false;
    return found->is_string() ? !found->get_ref<const std::string&>().empty() : found->is_number();
}

// Only the event's own members matter. Of two with the same name, the first one counts, as for columns.
Json members_of(std::string_view text) {
    if (text.size() > limits::event_bytes_max || !record::is_shallow_json(text)) return {};
    std::set<std::string> names;
    const auto is_kept = [&names](int depth, Json::parse_event_t event, const Json& name) {
        if (event == Json::parse_event_t::key) return depth == 1 && names.insert(name.get<std::string>()).second;
        return true;
    };
    return Json::parse(text, is_kept, false);
}

// created_at, createdAt and "Created at" are one name.
std::string plain_member_name(std::string_view name) {
    std::string out;
    for (const char c : name)
        if (c != '_' && c != ' ' && c != '-') out += c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c;
    return out;
}

// id, or order_id in the stream orders. Other ids, such as user_id, name something that many events share.
bool may_be_own_id(std::string_view member, std::string_view stream) {
    const std::string name = plain_member_name(member), plural = plain_member_name(stream);
    return name == "id" || (plural.ends_with('s') && name == plural.substr(0, plural.size() - 1) + "id");
}

bool is_unique(std::string_view body, const std::string& member) {
    std::set<std::string> seen;
    body = body.substr(0, first_events_bytes_max);
    for (std::string_view text = first_object(body); !text.empty(); text = first_object(body)) {
        const Json event = members_of(text);
        if (!event.is_object()) break;
        if (!is_id(event, member.c_str()) || !seen.insert(json_text(event[member])).second) return false;
        body.remove_prefix(static_cast<std::size_t>(text.data() - body.data()) + text.size());
    }
    return true;
}

// A number may also be a duration, so it has to fall into this century.
bool is_event_time(const Json& value) {
    constexpr std::int64_t year_2000_ms = 946'684'800'000, year_2100_ms = 4'102'444'800'000;
    if (value.is_string()) return record::parse_time(value.get_ref<const std::string&>()).has_value();
    const std::int64_t ms = value.is_number() ? record::parse_time(json_text(value)).value_or(0) : 0;
    return ms >= year_2000_ms && ms < year_2100_ms;
}

void choose_time(const Json& members, FirstEvent& first) {
    constexpr std::array<std::string_view, 8> names{"timestamp", "@timestamp", "eventtime", "time",
                                                    "ts",        "datetime",   "createdat", "date"};
    const bool has_timestamp = members.contains("timestamp") && !members["timestamp"].is_null();
    if (has_timestamp && is_event_time(members["timestamp"])) return;
    for (const std::string_view wanted : names) {
        for (const auto& [name, value] : members.items()) {
            if (plain_member_name(name) != wanted || !is_event_time(value)) continue;
            first.time = name;
            return;
        }
    }
    first.lacks_time = !has_timestamp;  // one that cannot be read has its own warning
    if (members.size() <= 2 && members.contains("message") && members["message"].is_string())
        first.has_time_in_message = !record::log_layout_of({members["message"].get<std::string>()}).time.empty();
}

void read_column_from(const std::string& member, int index, record::Schema& schema) {
    if (member.empty()) return;
    record::Column& column = schema.columns.at(static_cast<std::size_t>(index));
    column.path = {{member, -1}};
    column.path_text = member.find_first_of("@ -") == std::string::npos ? "$." + member : "$.\"" + member + "\"";
}

void use_members(const FirstEvent& first, record::Schema& schema) {
    read_column_from(first.time, schema.event_time, schema);
    read_column_from(first.id, schema.dedup_key.back(), schema);
    if (first.is_sample) schema.dedup_within_ms = 3'600'000;
}

}  // namespace

FirstEvent look_at_first_event(record::BodyShape shape, std::string_view body, std::string_view stream) {
    body.remove_prefix(std::min(body.find('{'), body.size()));
    const bool is_lines = shape == record::BodyShape::ndjson;
    const Json members = members_of(first_object(is_lines ? body.substr(0, body.find('\n')) : body));
    if (!members.is_object()) return {};
    FirstEvent first;
    choose_time(members, first);
    first.kind = is_id(members, "event_id")     ? Undeclared::events
                 : is_id(members, "uuid")       ? Undeclared::by_uuid
                 : is_id(members, "message_id") ? Undeclared::by_message_id
                                                : Undeclared::without_id;
    if (first.kind != Undeclared::without_id) return first;
    for (const auto& [name, value] : members.items()) {
        if (!may_be_own_id(name, stream) || !is_id(members, name.c_str())) continue;
        if (is_unique(body, name)) first.maybe_id = name;
        break;
    }
    return first;
}

void prefer_document_members(std::string_view body, FirstEvent& first) {
    first.id = "_id";
    body = body.substr(0, first_events_bytes_max);
    // lacks_time is not set if the body has no readable document, such as one with only a deletion.
    const bool has_no_time = first.lacks_time || (first.time.empty() && body.find("\"timestamp\"") == body.npos);
    if (body.find("\"@timestamp\"") != body.npos)
        first.time = "@timestamp";
    else if (has_no_time)  // rsyslog has its own name
        first.time = body.find("\"timereported\"") != body.npos ? "timereported" : "@timestamp";
}

Result<record::StreamPtr> ensure_stream(catalog::Catalog& catalog, std::string_view name, const FirstEvent& first) {
    const bool is_special =
        !first.time.empty() || !first.id.empty() || !first.owner.empty() || first.is_sample || first.is_telemetry;
    if (is_special && catalog.snapshot()->view(name) == nullptr && !catalog.home().disk_full()) {
        sql::CreateStream statement = catalog::undeclared_stream(name, first.kind);
        statement.if_not_exists = true;
        statement.sent.owner = first.owner;
        use_members(first, statement.schema);
        if (first.is_telemetry) statement.retain_min_ms = sql::telemetry_min_ms(catalog.retain_setting_ms());
        TRY(catalog.create(statement));
    }
    return catalog.ensure_stream(name, first.kind);
}

Result<record::StreamPtr> stream_to_be(const catalog::CatalogSnapshot& present, std::string_view name,
                                       const FirstEvent& first) {
    auto stream = std::make_shared<record::Stream>(*TRY(catalog::stream_to_be(present, name, first.kind)));
    use_members(first, stream->schema);
    return record::StreamPtr(std::move(stream));
}

std::vector<Warning> first_warnings(std::string_view stream, const FirstEvent& first) {
    std::vector<Warning> warnings;
    const std::string start = concat("the first event of stream ", stream);
    if (first.kind == Undeclared::without_id) {
        const std::string advice =
            first.maybe_id.empty()
                ? "To recognise them, declare the stream with a DEDUP KEY (...) of the columns that identify an event"
                : concat("If no two events share their ", first.maybe_id, ", declare the stream with DEDUP KEY (",
                         first.maybe_id, ")");
        warnings.push_back(
            {"no_event_id",
             concat(start, " has no event_id, uuid or message_id: events that are sent again will be stored twice. ",
                    advice)});
    }
    if (first.lacks_time && first.has_time_in_message)
        warnings.push_back(
            {"no_event_time", start + " has a time in its message, but the lines count as of their arrival. "
                                      "To use their own times, create the stream with weir produce --declare"});
    else if (first.lacks_time)
        warnings.push_back({"no_event_time", start +
                                                 " has no readable time in timestamp, @timestamp, time, ts or date: "
                                                 "events without a timestamp count as of their arrival. To use "
                                                 "another member, declare the stream with an EVENT TIME"});
    return warnings;
}

}  // namespace weir::intake
