#include "intake/detail/first_event.h"

#include "base/limits.h"
#include "record/csv.h"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <set>
#include <utility>

namespace weir::intake {
namespace {

using catalog::Undeclared;
using Json = nlohmann::json;

// The first object of the text, up to its last brace; as far as it goes where there is none.
std::string_view first_object(std::string_view text) {
    text.remove_prefix(std::min(text.find('{'), text.size()));
    std::size_t depth = 0;
    bool is_text = false;
    for (std::size_t at = 0; at < text.size(); ++at) {
        const char c = text[at];
        if (is_text && c == '\\')
            ++at;
        else if (c == '"')
            is_text = !is_text;
        else if (!is_text && (c == '{' || c == '['))
            ++depth;
        else if (!is_text && (c == '}' || c == ']') && --depth == 0)
            return text.substr(0, at + 1);
    }
    return text;
}

// As a TEXT column reads it: a number is one, too.
bool is_id(const Json& event, const char* name) {
    const auto found = event.find(name);
    if (found == event.end()) return false;
    return found->is_string() ? !found->get_ref<const std::string&>().empty() : found->is_number();
}

// id, order_id, orderId, ORDERID.
bool looks_like_id(std::string_view name) {
    return name == "id" || name == "ID" || name.ends_with("_id") || name.ends_with("Id") || name.ends_with("ID");
}

struct FirstRow final : record::CsvSink {
    std::string json;
    Status take(const record::CsvRow& row) override {
        if (row.fault.empty()) json = row.json;
        return json.empty() ? Status() : Error{Errc::cancelled, "the first row is enough"};
    }
};

}  // namespace

FirstEvent look_at_first_event(record::BodyShape shape, std::string_view body) {
    if (shape == record::BodyShape::ndjson) {
        const std::size_t begin = std::min(body.find('{'), body.size());
        body = body.substr(begin, std::min(body.find('\n', begin), body.size()) - begin);
    }
    const std::string_view text = first_object(body);
    if (text.size() > limits::event_bytes_max || !record::is_shallow_json(text)) return {};
    // Only the event's own members matter. Of two with the same name, the first one counts, as for columns.
    std::set<std::string> names;
    const auto is_kept = [&names](int depth, Json::parse_event_t event, const Json& name) {
        if (event == Json::parse_event_t::key) return depth == 1 && names.insert(name.get<std::string>()).second;
        return true;
    };
    const Json members = Json::parse(text, is_kept, false);
    if (!members.is_object()) return {};
    if (is_id(members, "event_id")) return {};
    if (is_id(members, "uuid")) return {Undeclared::by_uuid, {}};
    if (is_id(members, "message_id")) return {Undeclared::by_message_id, {}};
    FirstEvent first{Undeclared::without_id, {}};
    for (const auto& [name, value] : members.items()) {
        const bool is_better = first.maybe_id.empty() || name == "id";
        if (is_better && looks_like_id(name) && is_id(members, name.c_str())) first.maybe_id = name;
    }
    return first;
}

FirstEvent look_at_first_row(record::TextEncoding encoding, std::string_view body) {
    constexpr std::size_t looked_at_max = 32 * limits::kib;  // this runs on the loop
    record::TextDecoder decoder(record::marked_encoding(body).value_or(encoding));
    std::string text;
    FirstRow first;
    record::CsvReader reader({}, {}, first);
    // A table that cannot be read is reported when all of it is decoded.
    if (decoder.decode(body.substr(0, looked_at_max), text) && decoder.settle(text) && reader.feed(text))
        (void)reader.finish();
    return look_at_first_event(record::BodyShape::ndjson, first.json);
}

std::string no_id_warning(std::string_view stream, const FirstEvent& first) {
    if (first.kind != Undeclared::without_id) return {};
    std::string text = "the first event of stream " + std::string(stream) +
                       " has no event_id, uuid or message_id: events that are sent again will be stored twice. ";
    if (first.maybe_id.empty())
        return text +
               "To recognise them, declare the stream with a DEDUP KEY (...) of the columns that identify an event";
    return text + "If " + first.maybe_id + " identifies an event, declare the stream with DEDUP KEY (" +
           first.maybe_id + ")";
}

}  // namespace weir::intake
