#include "adapters/column_names.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/text.h"

#include <algorithm>
#include <optional>

namespace weir::adapters {
namespace {

std::optional<std::string> noted_name(const std::string& note, const std::string& key) {
    const std::size_t at = note.find(key);
    if (at == std::string::npos) return std::nullopt;
    const std::size_t from = at + key.size();
    return from_hex(note.substr(from, note.find(' ', from) - from));
}

bool has_name(const std::vector<std::string>& names, const std::string& name) {
    return std::ranges::any_of(names, [&name](const std::string& one) { return same_text(one, name); });
}

}  // namespace

// A note has " RELATION:NUMBER=NAME" for each column, with the name in hexadecimal. Another stream that has taken the
// name of the sink's has other columns under the same numbers.
std::string note_key(const Sink& sink, std::size_t column) {
    return concat(' ', sink.origin.substr(0, sink.origin.rfind('-')), ':', sink.relation.columns[column].number, '=');
}

FollowedNames follow_names(const Sink& sink, const std::vector<NameChoice>& choices,
                           const std::vector<std::string>& present, const std::string& note, bool may_rename,
                           const std::vector<FoundColumn>& found) {
    const std::size_t count = choices.size();
    std::vector<std::string> noted(count), now(count);  // `now` is empty where the table lacks the column
    for (std::size_t c = 0; c < count; c++)
        noted[c] = noted_name(note, note_key(sink, c)).value_or("");
    for (std::size_t c = 0; c < count; c++) {
        if (!noted[c].empty() || !has_name(noted, choices[c].first))
            now[c] = noted[c].empty() ? choices[c].first : noted[c];
        if (!has_name(present, now[c])) now[c].clear();
    }
    for (std::size_t c = 0; c < count && !found.empty(); c++) {
        const std::string& name = found[c].name;
        const auto has_taken_it = [&](const FoundColumn& other) { return same_text(other.name, now[c]); };
        if (name.empty() && (found[c].is_removed || std::ranges::any_of(found, has_taken_it))) now[c].clear();
        if (!name.empty() && !same_text(name, now[c]))
            now[c] = same_text(name, choices[c].wanted) ? choices[c].wanted : name;
    }
    FollowedNames followed;
    std::vector<std::string>& names = followed.names = now;
    std::vector<bool> moves(count);
    for (std::size_t c = 0; c < count; c++)
        moves[c] = may_rename && !now[c].empty() && now[c] != choices[c].wanted &&
                   (found.empty() || !found[c].has_owners_name);
    // A name is free if its column moves too. Ends: each turn but the last holds one more back.
    for (bool has_held = true; std::exchange(has_held, false);) {
        std::vector<std::string> staying = present;
        for (std::size_t c = 0; c < count; c++)
            if (moves[c]) std::erase_if(staying, [&](const std::string& name) { return same_text(name, now[c]); });
        for (std::size_t c = 0; c < count; c++) {
            if (!moves[c] || !has_name(staying, choices[c].wanted)) continue;
            moves[c] = false;
            has_held = true;
        }
    }
    for (std::size_t c = 0; c < count; c++)
        if (moves[c]) followed.renames.emplace_back(now[c], names[c] = choices[c].wanted);
    bool is_needed = !note.empty();
    for (std::size_t c = 0; c < count; c++) {
        if (names[c].empty()) {
            std::string name = has_name(names, choices[c].wanted) ? choices[c].first : choices[c].wanted;
            while (has_name(names, name))
                name += concat('_', sink.relation.columns[c].number);
            names[c] = std::move(name);
        }
        if (!note.empty() && noted[c].empty() && sink.relation.columns[c].number != 0) followed.added.push_back(c);
        is_needed = is_needed || names[c] != choices[c].first;
        if (sink.relation.columns[c].number != 0) followed.note += note_key(sink, c) + to_hex(names[c]);
    }
    if (!is_needed) followed.note.clear();
    return followed;
}

std::string old_names_warning(const std::vector<NameChoice>& choices, const std::vector<std::string>& names) {
    std::vector<std::string> pairs;
    for (std::size_t c = 0; c < choices.size(); c++)
        if (names[c] != choices[c].wanted) pairs.push_back(choices[c].wanted + " as " + names[c]);
    if (pairs.empty()) return {};
    return "columns were renamed, but the target keeps its names, so the sink writes " + join_with(pairs, ", ");
}

std::vector<NameChoice> name_choices(const Relation& relation) {
    std::vector<NameChoice> choices;
    choices.reserve(relation.columns.size());
    for (const Column& column : relation.columns)
        choices.push_back({column.name, column.new_name.empty() ? column.name : column.new_name});
    return choices;
}

}  // namespace weir::adapters
