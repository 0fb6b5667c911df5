#include "adapters/known_columns.h"

#include "base/ascii.h"
#include "base/json.h"
#include "base/text.h"

#include <algorithm>
#include <utility>

namespace weir::adapters {

const TableColumn* TableColumns::find(const std::string& name) const {
    auto at = std::ranges::find(columns, name, &TableColumn::name);
    if (at == columns.end())
        at = std::ranges::find_if(columns, [&name](const TableColumn& one) { return same_text(one.name, name); });
    return at == columns.end() ? nullptr : &*at;
}

std::vector<std::string> TableColumns::names() const {
    std::vector<std::string> all;
    all.reserve(columns.size());
    for (const TableColumn& column : columns)
        all.push_back(column.name);
    return all;
}

KnownColumns::KnownColumns(const Sink& sink, std::vector<NameChoice> choices, const std::vector<std::string>& added)
    : sink_(sink), choices_(std::move(choices)) {
    for (const std::string& name : added)
        choices_.push_back({name, name});
    if (sink.known_columns->empty()) return;
    try {
        const Json stored = Json::parse(*sink.known_columns);
        stored.at("table").get_to(identity_);
        stored.at("names").get_to(names_);
        stored.at("run").get_to(run_);
        stored.at("conflict").get_to(conflict_);
        stored.at("conflict_revision").get_to(conflict_revision_);
        for (const Json& one : stored.at("filled"))
            filled_[one.at(0).get<std::string>()] = {
                {one.at(1), one.at(2), one.at(3)}, one.at(4), one.at(5), one.at(6)};
    } catch (const Json::exception&) {
        forget();  // the sink then reads its table as a new sink does
    }
}

std::string KnownColumns::text() const {
    Json all = Json::array();
    for (const auto& [key, one] : filled_)
        all.push_back(Json::array(
            {key, one.column.name, one.column.type, one.column.number, one.own_type, one.kept_for, one.is_removed}));
    return json_text(Json{{"table", identity_},
                          {"names", names_},
                          {"run", run_},
                          {"conflict", conflict_},
                          {"conflict_revision", conflict_revision_},
                          {"filled", std::move(all)}});
}

std::string KnownColumns::key_of(std::size_t c) const {
    const std::vector<Column>& columns = sink_.relation.columns;
    if (c >= columns.size()) return concat('+', c - columns.size());
    return columns[c].number != 0 ? note_key(sink_, c) : '=' + columns[c].name;
}

std::string KnownColumns::own_type_of(std::size_t c) const {
    if (c >= sink_.relation.columns.size()) return {};
    const Column& column = sink_.relation.columns[c];
    return concat(static_cast<int>(column.type), ' ', static_cast<int>(column.subtype), ' ', int{column.precision}, ' ',
                  int{column.scale});
}

const KnownColumns::Filled* KnownColumns::filled(std::size_t c) const {
    const auto at = filled_.find(key_of(c));
    return at == filled_.end() ? nullptr : &at->second;
}

// Returns what the filled column is called now, by its number. Empty: it is gone.
std::string KnownColumns::present_name(std::size_t c, const TableColumns& table) const {
    const auto at = std::ranges::find(table.columns, filled(c)->column.number, &TableColumn::number);
    return at == table.columns.end() ? "" : at->name;
}

// Guesses the present name of a filled column in a table without column numbers. If its name is gone and a new one has
// appeared, it may have been renamed. If columns of one type have changed their order, they may have swapped names.
std::string KnownColumns::guessed_name(std::size_t c, const TableColumns& table) const {
    const TableColumn& old = filled(c)->column;
    std::vector<std::string> before = names_, now, appeared;
    std::erase_if(before, [&](const std::string& name) { return table.find(name) == nullptr; });
    for (const TableColumn& column : table.columns) {
        const auto is_it = [&column](const std::string& name) { return same_text(name, column.name); };
        (std::ranges::any_of(names_, is_it) ? now : appeared).push_back(column.name);
    }
    const auto rank = static_cast<std::size_t>(std::ranges::find(before, old.name) - before.begin());
    if (rank < before.size())
        return rank < now.size() && table.find(now[rank])->type == old.type ? now[rank] : old.name;
    const std::string& wanted = choices_[c].wanted;
    if (std::ranges::any_of(appeared, [&wanted](const std::string& name) { return same_text(name, wanted); }))
        return wanted;
    std::erase_if(appeared, [&](const std::string& name) { return is_name_of_another(c, name); });
    return appeared.empty() ? "" : appeared.front();
}

bool KnownColumns::is_name_of_another(std::size_t c, const std::string& name) const {
    for (std::size_t other = 0; other < choices_.size(); other++) {
        const Filled* const known = filled(other);
        if (other != c && (same_text(choices_[other].wanted, name) || (known != nullptr && known->column.name == name)))
            return true;
    }
    return false;
}

// Gives each filled column that is still missing an unclaimed column with its old or its wanted name. If there is none,
// the owner has removed it.
void KnownColumns::find_the_rest(const TableColumns& table, const std::vector<bool>& prefers_wanted) {
    for (const bool is_second_choice : {false, true}) {
        for (std::size_t c = 0; c < choices_.size(); c++) {
            if (filled(c) == nullptr || !found_[c].name.empty()) continue;
            const TableColumn* const column =
                table.find(prefers_wanted[c] != is_second_choice ? choices_[c].wanted : filled(c)->column.name);
            if (column != nullptr && std::ranges::count(found_, column->name, &FoundColumn::name) == 0)
                found_[c].name = column->name;
            found_[c].is_removed = found_[c].name.empty();
        }
    }
}

Result<std::vector<FoundColumn>> KnownColumns::find_by_name(const TableColumns& table) {
    found_.assign(choices_.size(), {});
    std::vector<bool> conflicts(choices_.size());
    std::vector<std::string> changes;
    for (std::size_t c = 0; c < choices_.size(); c++) {
        if (filled(c) == nullptr || filled(c)->is_removed) continue;
        const TableColumn& old = filled(c)->column;
        const bool has_number = old.number != 0 && table.identity == identity_;
        const std::string now = has_number ? present_name(c, table) : guessed_name(c, table);
        if (same_text(now, old.name) || same_text(now, choices_[c].wanted)) {
            found_[c].name = now;
            continue;
        }
        // It is no conflict if the owner has renamed a column and given its name to a new one, which then gets the
        // values.
        conflicts[c] = !now.empty() && (table.find(old.name) == nullptr || is_name_of_another(c, now));
        if (conflicts[c]) changes.push_back(concat(old.name, has_number ? " is now " : " may now be ", now));
    }
    const std::string conflict = join_with(changes, ", ");
    if (!conflict.empty() && (conflict != conflict_ || conflict_revision_ == sink_.revision)) {
        conflict_ = conflict;
        conflict_revision_ = sink_.revision;
        *sink_.known_columns = text();
        return make_error(Errc::unsupported, "was altered: ", conflict, ". Undo that, or rename the same columns in ",
                          sink_.relation_name, ". Then use RESUME SINK ", sink_.name,
                          ". RESUME alone fills the columns by their present names, and leaves out the others");
    }
    find_the_rest(table, conflicts);
    return found_;
}

std::vector<FoundColumn> KnownColumns::find_by_number(const TableColumns& table) {
    found_.assign(choices_.size(), {});
    for (std::size_t c = 0; c < choices_.size() && table.identity == identity_; c++) {
        const Filled* const known = filled(c);
        if (known == nullptr || known->is_removed) continue;
        const std::string now = present_name(c, table);
        const bool is_renamed = !now.empty() && now != known->column.name && !same_text(now, choices_[c].wanted);
        // The relation's type has changed, and the owner has renamed the old column so that the sink can add a new one.
        if (is_renamed && known->own_type != own_type_of(c))
            filled_.erase(key_of(c));
        else
            found_[c] = {now, false, !now.empty() && (is_renamed || known->kept_for == choices_[c].wanted)};
    }
    find_the_rest(table, std::vector<bool>(choices_.size()));
    return found_;
}

void KnownColumns::remember(const TableColumns& table, const std::vector<std::string>& names) {
    std::map<std::string, Filled> next;
    for (std::size_t c = 0; c < found_.size(); c++) {
        const std::string& name = c < names.size() ? names[c] : choices_[c].wanted;
        if (found_[c].is_removed)
            (next[key_of(c)] = *filled(c)).is_removed = true;
        else if (const TableColumn* const column = table.find(name))
            next[key_of(c)] = {*column, own_type_of(c), found_[c].has_owners_name ? choices_[c].wanted : ""};
    }
    filled_ = std::move(next);
    identity_ = table.identity;
    names_ = table.names();
    conflict_.clear();
    if (text() != *sink_.known_columns) run_ = sink_.run;
    *sink_.known_columns = text();
}

}  // namespace weir::adapters
