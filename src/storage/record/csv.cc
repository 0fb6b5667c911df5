#include "record/csv.h"

#include "base/limits.h"
#include "record/detail/csv_layout.h"
#include "record/detail/csv_number.h"
#include "record/detail/csv_splitter.h"
#include "record/json_string.h"
#include "record/json_syntax.h"

#include <algorithm>
#include <array>
#include <map>
#include <unordered_map>
#include <unordered_set>
#include <utility>

namespace weir::record {
namespace {

constexpr std::size_t sample_bytes = 64 * limits::kib;
constexpr std::size_t listed_max = 10;  // of columns in a note

// How databases write a missing value.
constexpr std::array<std::string_view, 3> missing_words{"NULL", "null", "\\N"};

// How a field's text becomes a value.
enum class ValueKind : std::uint8_t { open, text, number, json, blob, other };

ValueKind kind_of(ColumnType type) {
    switch (type) {
        case ColumnType::text:
            return ValueKind::text;
        case ColumnType::integer:
        case ColumnType::real:
            return ValueKind::number;
        case ColumnType::json:
            return ValueKind::json;
        case ColumnType::boolean:
        case ColumnType::timestamp:
            return ValueKind::other;
        case ColumnType::blob:
            return ValueKind::blob;
    }
    return ValueKind::open;
}

struct Member {
    std::size_t field = 0;          // where in the row
    std::vector<std::string> path;  // of names as JSON strings: several where the column reads a member of a member
    ValueKind kind = ValueKind::open;
};

bool has_names_alone(const CsvColumn& column) {
    return !column.path.empty() &&
           std::all_of(column.path.begin(), column.path.end(), [](const PathStep& step) { return step.index < 0; });
}

// The column that a header means, by its name or by the name of the member that it reads.
const CsvColumn* column_of(std::string_view header, const CsvColumns& columns) {
    const auto find = [&](const auto& is_same) -> const CsvColumn* {
        for (const CsvColumn& column : columns)
            if (is_same(column.name)) return &column;
        for (const CsvColumn& column : columns)
            if (column.path.size() == 1 && is_same(column.path[0].name)) return &column;
        return nullptr;
    };
    const CsvColumn* const exact = find([&](std::string_view name) { return name == header; });
    if (exact != nullptr) return exact;
    const std::string folded = folded_name(header);
    return find([&](std::string_view name) { return folded_name(name) == folded; });
}

std::string joined(const std::vector<std::string>& path, std::size_t steps) {
    std::string out;
    for (std::size_t i = 0; i < steps; ++i)
        out += path[i];
    return out;
}

// Members of the same object stand together, in the order of the first of them.
void group(std::vector<Member>& members) {
    std::unordered_map<std::string, std::size_t> first;
    std::vector<std::pair<std::vector<std::size_t>, Member>> ranked;
    for (Member& member : members) {
        std::vector<std::size_t> rank;
        for (std::size_t steps = 1; steps <= member.path.size(); ++steps)
            rank.push_back(first.emplace(joined(member.path, steps), ranked.size()).first->second);
        ranked.emplace_back(std::move(rank), std::move(member));
    }
    std::stable_sort(ranked.begin(), ranked.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
    for (std::size_t i = 0; i < members.size(); ++i)
        members[i] = std::move(ranked[i].second);
}

std::string listed(const std::vector<std::string>& items) {
    std::string out;
    for (std::size_t i = 0; i < std::min(items.size(), listed_max); ++i)
        out += (i == 0 ? "" : ", ") + items[i];
    return out + (items.size() > listed_max ? ", ..." : "");
}

}  // namespace

CsvColumns csv_columns(const Schema& schema) {
    CsvColumns columns;
    if (schema.lenient) return columns;
    for (const Column& column : schema.columns)
        columns.push_back({column.name, column.type, column.path});
    return columns;
}

struct CsvReader::State {
    CsvOptions options;
    CsvColumns columns;
    CsvSink& sink;
    std::string sample;  // until the layout is known
    std::optional<CsvSplitter> splitter;
    std::optional<CsvLayout> layout;
    std::vector<std::string> notes;
    bool has_noted_mark = false;

    std::int64_t rows = 0;  // that were read, those above the header too
    bool has_header = false;
    std::size_t header_fields = 0;
    bool has_quoted_header = false;  // all of it: then "" says no more than nothing
    std::vector<Member> members;
    std::size_t names_bytes = 0;
    std::string json;

    State(const CsvOptions& wanted, CsvColumns known, CsvSink& to)
        : options(wanted), columns(std::move(known)), sink(to) {}

    Status begin(bool is_whole);
    Status take(std::string_view text);
    Status end_row();
    Status take_header();
    bool name_member(std::size_t field, std::string_view header, std::unordered_set<std::string>& leaves,
                     std::unordered_set<std::string>& objects);
    void note_unmatched();
    bool is_too_long() const;
    void make_event();
    void make_array();
    std::optional<std::string> number_in(const Member& member, std::string_view text);
    bool append_value(const Member& member, const CsvSplitter::Field& field);
};

CsvReader::CsvReader(const CsvOptions& options, CsvColumns columns, CsvSink& sink)
    : state_(std::make_unique<State>(options, std::move(columns), sink)) {}
CsvReader::~CsvReader() = default;
CsvReader::CsvReader(CsvReader&&) noexcept = default;

std::optional<CsvLayout> CsvReader::layout() const {
    return state_->has_header ? state_->layout : std::nullopt;
}
const std::vector<std::string>& CsvReader::notes() const {
    return state_->notes;
}

Status CsvReader::feed(std::string_view text) {
    State& s = *state_;
    if (!s.splitter) {
        const std::size_t wanted = std::min(text.size(), sample_bytes - s.sample.size());
        s.sample += text.substr(0, wanted);
        text.remove_prefix(wanted);
        if (s.sample.size() < sample_bytes) return {};
        TRY(s.begin(false));
    }
    return s.take(text);
}

Status CsvReader::settle() {
    // A header alone tells less than it does with a row behind it, and gives no event.
    State& s = *state_;
    const std::size_t end = s.sample.find_first_of("\r\n");
    const bool has_row = end != std::string::npos && s.sample.find_first_not_of(" \t\r\n", end) != std::string::npos;
    return s.splitter || !has_row ? Status() : s.begin(false);
}

Status CsvReader::finish() {
    State& s = *state_;
    if (!s.splitter) TRY(s.begin(true));
    const bool has_row = TRY(s.splitter->finish());
    return has_row ? s.end_row() : Status();
}

Status CsvReader::State::begin(bool is_whole) {
    std::string_view text = sample;
    const std::string_view told = separator_line(text);
    if (!told.empty()) {
        if (!options.separator) options.separator = told[told.find('=') + 1];
        text.remove_prefix(told.size());
    }
    layout = layout_of(text, is_whole, options, columns);
    const std::int64_t first_line = told.empty() ? 1 : 2;
    layout->header_line += first_line - 1;
    splitter.emplace(CsvDialect{layout->separator, layout->has_cr_ends}, first_line);
    const std::string first = std::exchange(sample, {});
    return take(std::string_view(first).substr(first.size() - text.size()));
}

Status CsvReader::State::take(std::string_view text) {
    while (TRY(splitter->next(text)))
        TRY(end_row());
    return {};
}

Status CsvReader::State::end_row() {
    const std::int64_t row = rows++;
    const bool is_header = !has_header && row >= layout->header_row && !splitter->is_blank();
    if (is_header) {
        TRY(take_header());
        layout->header_row = static_cast<std::int32_t>(row);
    }
    if (!has_header) return {};
    CsvRow out{.number = row - layout->header_row, .line = splitter->line(), .json = {}, .fault = {}};
    std::string fault;
    json.clear();
    if (!is_header && !splitter->is_blank()) {
        std::size_t fields = splitter->size();
        while (fields > header_fields && splitter->field(fields - 1).text.empty())
            --fields;  // separators at the end of each row
        if (is_too_long()) {
            fault = "the event is longer than a request may be";
        } else if (splitter->has_stray_text()) {
            fault = "text after a closing quote; a quote within a field is written twice (\"\")";
            make_array();
        } else if (fields > header_fields) {
            fault = std::to_string(splitter->size()) + " fields, and the header has " + std::to_string(header_fields);
            make_array();
        } else {
            make_event();
        }
    }
    out.json = json;
    out.fault = fault;
    return sink.take(out);
}

// False: there is a member of that name already.
bool CsvReader::State::name_member(std::size_t field, std::string_view header, std::unordered_set<std::string>& leaves,
                                   std::unordered_set<std::string>& objects) {
    const CsvColumn* const column = column_of(header, columns);
    Member member{field, {}, column == nullptr ? ValueKind::open : kind_of(column->type)};
    const auto add = [&](std::string_view name) { append_json_string(name, member.path.emplace_back()); };
    if (column != nullptr && has_names_alone(*column)) {
        for (const PathStep& step : column->path)
            add(step.name);
    } else {
        add(header);
    }
    const std::string whole = joined(member.path, member.path.size());
    if (leaves.contains(whole) || objects.contains(whole)) {
        // "Order ID" beside "order_id" is a column of its own.
        std::string own;
        append_json_string(header, own);
        if (leaves.contains(own) || objects.contains(own)) return false;
        member = {field, {own}, ValueKind::open};
    }
    for (std::size_t steps = 1; steps < member.path.size(); ++steps) {
        if (leaves.contains(joined(member.path, steps))) return false;
    }
    for (std::size_t steps = 1; steps < member.path.size(); ++steps)
        objects.insert(joined(member.path, steps));
    leaves.insert(joined(member.path, member.path.size()));
    for (const std::string& name : member.path)
        names_bytes += name.size() + 4;
    members.push_back(std::move(member));
    return true;
}

Status CsvReader::State::take_header() {
    const std::string where = "line " + std::to_string(splitter->line()) + ": ";
    if (splitter->size() > CsvSplitter::fields_max)
        return Error{Errc::corrupt,
                     where + "the header has more than " + std::to_string(CsvSplitter::fields_max) + " columns"};
    has_header = has_quoted_header = true;
    header_fields = splitter->size();
    std::vector<std::string> unnamed, repeated;
    std::unordered_set<std::string> leaves, objects;
    // What is a column's name to the letter comes before what only resembles it.
    std::vector<std::size_t> order;
    for (const bool wants_exact : {true, false}) {
        for (std::size_t i = 0; i < header_fields; ++i) {
            const std::string_view name = splitter->field(i).text;
            const bool is_exact = std::any_of(columns.begin(), columns.end(),
                                              [&](const CsvColumn& column) { return column.name == name; });
            if (is_exact == wants_exact) order.push_back(i);
        }
    }
    for (const std::size_t i : order) {
        const CsvSplitter::Field field = splitter->field(i);
        has_quoted_header = has_quoted_header && field.is_quoted;
        if (field.text.empty())
            unnamed.push_back(std::to_string(i + 1));
        else if (!name_member(i, field.text, leaves, objects))
            repeated.push_back(std::to_string(i + 1) + " (" + std::string(field.text) + ")");
    }
    if (members.empty()) return Error{Errc::corrupt, where + "no column of the header has a name"};
    std::sort(members.begin(), members.end(), [](const Member& a, const Member& b) { return a.field < b.field; });
    group(members);
    const auto note = [&](const std::vector<std::string>& fields, const char* why) {
        if (fields.empty()) return;
        notes.push_back((fields.size() == 1 ? "column " : "columns ") + listed(fields) + why);
    };
    note(unnamed, " of the table left out: no name in the header");
    note(repeated, " of the table left out: the name is repeated in the header");
    note_unmatched();
    return {};
}

// A column that the header spells in another way would be NULL in every row, and a table without a header would lose
// its first row.
void CsvReader::State::note_unmatched() {
    std::vector<std::string> unknown, unnamed;
    std::unordered_set<const CsvColumn*> named;
    for (const Member& member : members) {
        const std::string_view header = splitter->field(member.field).text;
        named.insert(column_of(header, columns));
        if (member.kind == ValueKind::open) unknown.emplace_back(header);
    }
    for (const CsvColumn& column : columns)
        if (!named.contains(&column) && !column.path.empty()) unnamed.push_back(column.name);
    if (unknown.size() == members.size() && !unnamed.empty()) {
        notes.push_back("the header names no column of the stream (" + listed(unnamed) + ")");
    } else if (!unknown.empty() && !unnamed.empty()) {
        notes.push_back("the header lacks the stream's " + listed(unnamed) + ", and the stream has no column for " +
                        listed(unknown));
    } else if (!unknown.empty() && is_plain_number(splitter->field(members.front().field).text)) {
        notes.push_back("line " + std::to_string(splitter->line()) +
                        " is used as the header, but starts with a number; if it is data, add a header row");
    }
}

bool CsvReader::State::is_too_long() const {
    // Six times its bytes is the most that a text can take.
    std::size_t bytes = names_bytes + 3 * splitter->size();
    if (bytes + 6 * splitter->text_bytes() <= event_bytes_max) return false;
    for (std::size_t i = 0; i < splitter->size(); ++i)
        bytes += json_string_bytes(splitter->field(i).text);
    return bytes > event_bytes_max;
}

std::optional<std::string> CsvReader::State::number_in(const Member& member, std::string_view text) {
    const bool is_number = member.kind == ValueKind::number;
    // Between commas, a point is a decimal point.
    const bool is_plain = layout->separator == ',' && text.find(',') == std::string_view::npos;
    if (layout->number_mark == 0 && !has_noted_mark && !is_plain && has_unclear_mark(text)) {
        has_noted_mark = true;
        notes.push_back(
            "line " + std::to_string(splitter->line()) + ": " + std::string(text) +
            " is ambiguous, and the first rows do not show the decimal mark. Such a value is read as a "
            "decimal fraction if it has a point, and as text if it has a comma; weir produce --decimal sets the mark");
    }
    if (!is_number) return number_of(text, layout->decimal_mark, false);
    auto number = column_number_of(text, layout->number_mark);
    // A detected mark settles only what is ambiguous: it may come from another column, such as one of versions.
    if (!number && !options.decimal_mark && layout->number_mark != 0) number = column_number_of(text, 0);
    return number;
}

// False: the field is absent, and nothing was appended.
bool CsvReader::State::append_value(const Member& member, const CsvSplitter::Field& field) {
    std::string_view text = field.text;
    const bool may_be_empty = member.kind == ValueKind::text || member.kind == ValueKind::open;
    if (text.empty() && (!field.is_quoted || has_quoted_header || !may_be_empty)) return false;
    if (member.kind == ValueKind::text) {
        append_json_string(text, json);
        return true;
    }
    if (member.kind == ValueKind::json && (text[0] == '{' || text[0] == '[') && is_json(text)) {
        const std::size_t begin = json.size();
        json += text;
        std::replace(json.begin() + static_cast<std::ptrdiff_t>(begin), json.end(), '\n', ' ');
        return true;
    }
    const bool is_typed = member.kind == ValueKind::number || member.kind == ValueKind::other;
    if (is_typed && std::ranges::find(missing_words, text) != missing_words.end()) return false;
    if (text == "true" || text == "false") {
        json += text;
    } else if (const auto number = number_in(member, text)) {
        json += *number;
    } else {
        append_json_string(text, json);
    }
    return true;
}

void CsvReader::State::make_event() {
    const std::vector<std::string>* last = nullptr;
    for (const Member& member : members) {
        if (member.field >= splitter->size()) continue;
        const std::size_t before = json.size();
        // Objects of the member before this one stay open as far as both are in them.
        std::size_t shared = 0;
        if (last != nullptr) {
            const std::size_t most = std::min(last->size(), member.path.size()) - 1;
            while (shared < most && (*last)[shared] == member.path[shared])
                ++shared;
            json.append(last->size() - 1 - shared, '}');
        }
        json += last == nullptr ? '{' : ',';
        for (std::size_t i = shared; i < member.path.size(); ++i) {
            if (i > shared) json += '{';
            json += member.path[i];
            json += ':';
        }
        if (append_value(member, splitter->field(member.field)))
            last = &member.path;
        else
            json.resize(before);
    }
    if (last != nullptr) json.append(last->size(), '}');
}

// All that stands in a row that is no event, so that nothing of it is lost.
void CsvReader::State::make_array() {
    for (std::size_t i = 0; i < splitter->size(); ++i) {
        json += i == 0 ? '[' : ',';
        append_json_string(splitter->field(i).text, json);
    }
    json += ']';
}

}  // namespace weir::record
