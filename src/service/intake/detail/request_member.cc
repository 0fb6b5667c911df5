#include "intake/detail/request_member.h"

#include "base/ascii.h"
#include "base/json_cursor.h"
#include "base/json_text.h"
#include "record/identity.h"
#include "record/json_syntax.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

namespace weir::intake {
namespace {

using record::position_member;
using record::request_member;

void append_stamped(std::string_view event, std::string_view fields, std::string& out) {
    JsonCursor in(event);
    if (!in.take('{') || !record::is_json(event)) {
        out += event;
        return;
    }
    out += event.substr(0, in.position());
    bool has_members = false;
    std::size_t end = in.position();
    for (bool has_more = JsonCursor(in).peek() != '}'; has_more; has_more = in.take(',')) {
        const std::size_t begin = in.position();
        const bool is_forged = same_text(in.name().value_or(""), request_member);
        (void)in.skip();
        end = in.position();
        if (is_forged) continue;
        append_all(out, std::exchange(has_members, true) ? "," : "", event.substr(begin, end - begin));
    }
    if (!fields.empty()) append_all(out, has_members ? ",\"" : "\"", request_member, "\":", fields);
    out += event.substr(end);
}

// A path may spell a header as it is sent, with capitals and hyphens.
bool is_same_header(std::string_view a, std::string_view b) {
    const auto plain = [](std::string_view name) {
        std::string lower = lower_ascii(name);
        std::ranges::replace(lower, '-', '_');
        return lower;
    };
    return a.size() == b.size() && plain(a) == plain(b);
}

bool is_request_path(const std::vector<record::PathStep>& steps) {
    return steps.size() == 2 && same_text(steps[0].name, request_member);
}

// Whether a MASK names this header, but would miss it under this spelling.
bool evades_mask(const record::Schema& schema, std::string_view spelling) {
    bool evades = false;
    for (const record::Mask& mask : schema.masks) {
        if (!is_request_path(mask.path)) continue;
        if (same_text(mask.path[1].name, spelling)) return false;
        evades = evades || is_same_header(mask.path[1].name, spelling);
    }
    return evades;
}

// Returns the members of `_request` that columns read, as those spell them.
std::vector<std::string> read_request_names(const record::Schema& schema) {
    std::vector<std::string> names;
    const auto note = [&](const std::vector<record::PathStep>& steps) {
        if (is_request_path(steps) && !evades_mask(schema, steps[1].name)) names.push_back(steps[1].name);
    };
    for (const record::Column& column : schema.columns) {
        note(column.match ? column.match->member.steps : column.path);
        for (const record::ColumnPath& path : column.further_paths)
            note(path.steps);
    }
    return names;
}

std::string with_position(std::string_view fields, std::size_t position) {
    return concat("{\"", position_member, "\":", position, fields.empty() ? "}" : concat(',', fields.substr(1)));
}

}  // namespace

Positions wanted_positions(const record::Schema& schema) {
    const std::vector<std::string> names = read_request_names(schema);
    if (names.empty()) return Positions::none;
    return std::ranges::count(names, position_member) > 0 ? Positions::all : Positions::after_first;
}

std::string wanted_request_fields(const record::Schema& schema, std::string_view fields) {
    std::vector<std::string> names = read_request_names(schema);
    std::erase(names, position_member);  // no header may pose as these
    std::erase(names, record::digest_member);
    std::string wanted = "{";
    JsonCursor in(fields);
    for (bool has_more = in.take('{') && in.peek() != '}'; has_more; has_more = in.take(',')) {
        const std::string name(in.name().value_or(""));
        const std::string_view value = in.skip();
        // Each spelling gets its own member. Of a repeated header, only the first value counts.
        const auto reads_it = [&name](const std::string& written) { return is_same_header(written, name); };
        for (auto at = std::ranges::find_if(names, reads_it); at != names.end();
             at = std::ranges::find_if(names, reads_it)) {
            const std::string spelling = *at;
            std::erase(names, spelling);
            append_name(wanted, spelling);
            wanted += value;
        }
    }
    return wanted.size() == 1 ? std::string() : wanted + '}';
}

Result<StampedBody> with_request_member(record::BodyShape shape, std::string_view body, std::string_view fields,
                                        Positions positions, std::size_t bytes_max) {
    StampedBody made;
    // The BOM stays. Otherwise the decoder would skip a second one, and read an object that was passed over here.
    if (body.starts_with("\xEF\xBB\xBF")) made.bytes = body.substr(0, 3);
    body.remove_prefix(made.bytes.size());
    const auto add = [&](std::string_view event) -> Status {
        if (positions == Positions::all || (positions == Positions::after_first && made.events > 0))
            append_stamped(event, with_position(fields, made.events), made.bytes);
        else
            append_stamped(event, fields, made.bytes);
        if (!JsonCursor(event).at_end()) ++made.events;
        if (made.bytes.size() <= bytes_max) return {};
        return Error{Errc::too_large,
                     "with _request, the events are too large; nothing was stored: send fewer at once"};
    };
    JsonCursor in(body);
    if (shape == record::BodyShape::ndjson) {
        while (!body.empty()) {
            const std::string_view line = body.substr(0, body.find('\n'));
            TRY(add(line));
            made.bytes += '\n';
            body.remove_prefix(std::min(body.size(), line.size() + 1));
        }
    } else if (in.take('[')) {
        // The decoder may keep the good elements of an array that is not valid as a whole, so each one gets the member.
        made.bytes += '[';
        for (bool has_more = in.peek() != ']'; has_more;) {
            const std::size_t begin = in.position();
            const std::string_view element = in.skip();
            if (element.empty()) in.seek(begin);
            TRY(add(element));
            has_more = in.take(',');
            if (has_more) made.bytes += ',';
        }
        made.bytes += body.substr(in.position());
    } else {
        TRY(add(body));
    }
    made.bytes.reserve(made.bytes.size() + record::JsonDecoder::padding_bytes);
    return made;
}

std::string with_batch_digests(const record::Schema& schema, std::string_view body,
                               const record::DecodedEvents& events) {
    if (events.rejected.empty() || !record::has_request_key(schema) || record::guesses_id(schema)) return {};
    const std::uint32_t first_invalid = std::ranges::min_element(events.rejected, {}, &record::Rejection::index)->index;
    std::set<std::string> digests;  // of equal events, the later ones keep their positions
    std::string out;
    std::size_t copied = 0;
    for (std::size_t row = 0; row < events.raw.size(); ++row) {
        if (events.index[row] < first_invalid) continue;
        const std::string_view event = body.substr(events.raw[row].offset, events.raw[row].size);
        const std::string_view position = record::distinct_part(schema, event);
        const auto [digest, is_new] = digests.insert(record::batch_digest(schema, event));
        if (!is_new || position.empty() || !is_digits(position)) continue;
        const std::size_t end = static_cast<std::size_t>(position.data() - body.data()) + position.size();
        append_all(out, body.substr(copied, end - copied), ",\"", record::digest_member, "\":", *digest);
        copied = end;
    }
    if (copied == 0) return out;
    out += body.substr(copied);
    out.reserve(out.size() + record::JsonDecoder::padding_bytes);
    return out;
}

}  // namespace weir::intake
