#include "connect/worker/mirrors/mysql/cascades.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/text.h"

#include <algorithm>
#include <utility>

namespace weir::connect {
namespace {

using CascadeAction = adapters::mysql::ForeignKey::Action;
using CellText = std::optional<std::string>;  // nullopt: NULL

// Above these limits, copying the table is cheaper than reading single rows.
constexpr std::size_t lost_values_max = 100'000, children_max = 100'000, read_bytes_max = 64 * limits::mib;
constexpr std::size_t children_per_read = 500;
// After a round that took longer than this, the next round waits equally long, so that the binlog is still read.
constexpr std::int64_t quick_round_us = 200'000;

// Returns the indexes of `names` in `columns`, or an empty vector if any name is missing.
std::vector<std::size_t> places_of(const std::vector<std::string>& names, const Database::Columns& columns) {
    std::vector<std::size_t> places;
    for (const std::string& name : names) {
        const auto found =
            std::ranges::find_if(columns, [&name](const auto& one) { return same_text(one.name, name); });
        if (found == columns.end()) return {};
        places.push_back(static_cast<std::size_t>(found - columns.begin()));
    }
    return places;
}

// Returns a comparison key for the cells at `places`. Values that the server treats as equal get the same key, and
// other values rarely do. The key is empty if a cell is NULL, and nullopt for text that only its collation can compare.
template <class CellAt>
std::optional<std::string> reference_of(const std::vector<std::size_t>& places, const CellAt& cell_at) {
    std::string reference;
    bool is_plain = !places.empty();
    for (const std::size_t place : places) {
        const CellText cell = cell_at(place);
        if (!cell) return "";
        std::string_view text = *cell;
        text = text.substr(0, text.find_last_not_of(' ') + 1);
        if (text.find('.') != std::string_view::npos) text = text.substr(0, text.find_last_not_of('0') + 1);
        for (const char c : text.substr(text.starts_with("\\x") ? 2 : 0)) {  // a UUID may come as bytes
            is_plain = is_plain && c >= ' ' && c <= '~';
            if (c != '-' && c != '.') reference += lower_letter(c);
        }
        reference += '\n';
    }
    return is_plain ? std::optional(reference) : std::nullopt;
}

auto cells_of(const adapters::DatabaseRow& row) {
    return [&row](std::size_t c) {
        return row[c].state == adapters::DatabaseCell::State::null ? CellText() : CellText(row[c].text);
    };
}

bool differ_in(const std::vector<std::size_t>& places, const adapters::LogMessage& change) {
    return places.empty() || std::ranges::any_of(places, [&change](std::size_t c) {
               return change.before[c].state != change.after[c].state || change.before[c].text != change.after[c].text;
           });
}

std::vector<std::string> key_names(const adapters::DatabaseTable& table) {
    std::vector<std::string> names;
    for (const std::size_t c : table.key)
        names.push_back(table.columns[c].name);
    return names;
}

std::size_t count_shared(const std::vector<std::string>& names, const std::vector<std::string>& others) {
    return static_cast<std::size_t>(std::ranges::count_if(names, [&others](const std::string& name) {
        return std::ranges::any_of(others, [&name](const std::string& other) { return same_text(name, other); });
    }));
}

}  // namespace

// A child row, with the values that its mirror holds.
struct Cascades::Child {
    std::vector<std::string> key;
    std::vector<CellText> references;  // for each link to this table: the value that children refer to
    std::vector<CellText> parents;     // for each of the row's foreign keys: the value that it refers to
};

struct Cascades::Round {
    Searches open, again;
    std::set<std::string> scanned;
    std::unordered_set<std::string> visited;  // rows, because foreign keys can form a cycle
};

Mirror* Cascades::mirror_of(const std::string& label) const {
    const SlotTable* const table = database_.table_with(label);
    return table == nullptr ? nullptr : source_.mirror_of(*table);
}

void Cascades::copy(const std::string& label) {
    if (Mirror* const mirror = mirror_of(label)) mirror->queue_copy();
    for (auto& [name, search] : searches_)
        if (search.link.child == label) search.values.clear();
}

void Cascades::copy_descendants(const std::string& label) {
    for (const std::string& descendant : database_.descendants_of(label))
        copy(descendant);
}

void Cascades::copy_with_descendants(const std::string& label) {
    copy(label);
    copy_descendants(label);
}

void Cascades::add(Searches& searches, const CascadeLink& link, const std::optional<std::string>& value) {
    if (value && value->empty()) return;
    const std::string name = concat(link.child, '\0', link.parent.name, '\0', join_with(link.columns, ","));
    auto at = searches.find(name);
    if (at == searches.end()) at = searches.emplace(name, Search{link}).first;
    Search& search = at->second;
    search.is_checked = false;
    search.needs_copy |= !value || search.values.size() >= lost_values_max;
    if (!search.needs_copy) search.values.insert(*value);
}

// Whether new values in the link's columns give a child another key, or cascade further.
bool Cascades::moves_keys(const CascadeLink& link) const {
    const SlotTable* const table = database_.table_with(link.child);
    return (table != nullptr && table->source && count_shared(link.columns, key_names(*table->source)) > 0) ||
           std::ranges::any_of(database_.links_to(link.child), [&link](const CascadeLink& next) {
               return count_shared(link.columns, next.parent_columns) > 0;
           });
}

void Cascades::take(const std::string& label, const Database::Columns& logged, const adapters::LogMessage& change) {
    const bool is_deleted = change.after.empty(), is_new = change.before.empty();
    // A new row may reuse the key of a row that a cascade has deleted. It then overwrites the deleted row in the
    // mirror, so that row's children must be searched now.
    const SlotTable* const table = !is_deleted && doubts(label) ? database_.table_with(label) : nullptr;
    const std::vector<std::string> key =
        table && table->source ? key_names(*table->source) : std::vector<std::string>();
    const bool may_replace = !key.empty() && (is_new || differ_in(places_of(key, logged), change));
    for (const CascadeLink& link : database_.links_to(label)) {
        const std::vector<std::size_t> places = places_of(link.parent_columns, logged);
        if (may_replace && link.on_delete != CascadeAction::none) {
            const bool is_key = count_shared(link.parent_columns, key) == link.parent_columns.size();
            add(searches_, link, is_key ? reference_of(places, cells_of(change.after)) : std::nullopt);
        }
        const CascadeAction action = is_deleted ? link.on_delete : link.on_update;
        if (is_new || action == CascadeAction::none || (!is_deleted && !differ_in(places, change))) continue;
        const bool deletes = is_deleted && action == CascadeAction::cascade;
        add(searches_, link,
            !deletes && moves_keys(link) ? std::nullopt : reference_of(places, cells_of(change.before)));
    }
}

// Only a mirror that is current can tell which of its rows a cascade has deleted.
void Cascades::check_path(const CascadeLink& first) {
    std::set<std::string> seen;
    for (std::vector<const CascadeLink*> open{&first}; !open.empty();) {
        const CascadeLink& link = *open.back();
        open.pop_back();
        if (link.on_delete == CascadeAction::set_null && moves_keys(link)) copy_descendants(link.child);
        if (link.on_delete != CascadeAction::cascade || !seen.insert(link.child).second) continue;
        const Mirror* const mirror = mirror_of(link.child);
        if (mirror == nullptr || !mirror->is_current()) {
            copy_descendants(link.child);
            continue;
        }
        doubted_.insert(link.child);
        for (const CascadeLink& next : database_.links_to(link.child))
            open.push_back(&next);
    }
}

void Cascades::check() {
    if (searches_.empty()) return;
    for (auto& [name, search] : searches_) {
        const Mirror* const mirror = mirror_of(search.link.child);
        if (std::exchange(search.needs_copy, false)) copy_with_descendants(search.link.child);
        const bool is_current = mirror != nullptr && mirror->is_current();
        if (!search.values.empty() && !std::exchange(search.is_checked, !is_current)) check_path(search.link);
        if (mirror == nullptr) search.values.clear();
    }
    std::erase_if(searches_, [](const auto& one) { return one.second.values.empty(); });
    bool is_due = false;
    for (const auto& [name, search] : searches_) {
        SlotTable& table = *database_.table_with(search.link.child);
        table.must_save |= !std::exchange(table.state.has_unread_rows, true);
        is_due |= mirror_of(search.link.child)->is_current();
    }
    if (!is_due || !is_waiting()) waiting_since_us_ = is_due ? source_.job().clock.monotonic_us() : 0;
}

std::int64_t Cascades::waiting_ms() const {
    return is_waiting() ? (source_.job().clock.monotonic_us() - waiting_since_us_) / 1000 : 0;
}

// Returns false if the mirror cannot identify the child rows, or if there are too many.
Result<bool> Cascades::find_children(const Search& search, Round& round, std::vector<Child>& children) {
    const std::string& label = search.link.child;
    const SlotTable& table = *database_.table_with(label);
    const MirrorRows& rows = mirror_of(label)->rows();
    const Database::Columns& columns = table.source->columns;
    const auto readable = [&](std::vector<std::size_t> places) {
        if (!std::ranges::all_of(places, [&rows](std::size_t c) { return rows.has_cells_of(c); })) places.clear();
        return places;
    };
    const std::vector<std::size_t> own = readable(places_of(search.link.columns, columns));
    if (own.empty() || readable(table.source->key).empty()) return false;
    std::vector<std::vector<std::size_t>> referred, referring;
    for (const CascadeLink& link : database_.links_to(label))
        referred.push_back(readable(places_of(link.parent_columns, columns)));
    for (const adapters::mysql::ForeignKey& key : mysql_table(*table.source).foreign_keys)
        referring.push_back(readable(places_of(key.columns, columns)));
    // Without a flush, the parent's change and those of its children go into one entry.
    if (round.scanned.insert(label).second && SlotStore::has_lines(table)) TRY(store_.flush());
    TRY(store_.settle());
    const auto look_at = [&](std::string_view stored_key, const MirrorRows::Values* values) {
        const auto cell_at = [&](std::size_t c) { return rows.cell_of(*values, c); };
        const std::optional<std::string> reference = reference_of(own, cell_at);
        if ((reference && !search.values.contains(*reference)) ||
            !round.visited.insert(concat(label, '\0', search.link.columns[0], '\0', stored_key)).second)
            return true;
        Child& child = children.emplace_back();
        for (const std::size_t c : table.source->key)
            child.key.push_back(cell_at(c).value_or(""));
        for (const std::vector<std::size_t>& places : referred)
            child.references.push_back(reference_of(places, cell_at));
        for (const std::vector<std::size_t>& places : referring)
            child.parents.push_back(reference_of(places, cell_at));
        return round.visited.size() <= children_max;
    };
    for (std::string after; round.visited.size() <= children_max && TRY(rows.scan_some(after, look_at));) {
    }
    return round.visited.size() <= children_max;
}

// Returns false if the rows cannot be read now.
Result<bool> Cascades::read_again(const Search& search, std::span<const Child> children, Round& round) {
    SlotTable& table = *database_.table_with(search.link.child);
    const std::shared_ptr<const adapters::DatabaseTable> described = table.source;
    const std::vector<CascadeLink>& links = database_.links_to(search.link.child);
    std::vector<std::vector<std::string>> keys;
    for (const Child& child : children)
        keys.push_back(child.key);
    const Result<adapters::TablePiece> read = reader_.read_rows(mysql_table(*described), keys, read_bytes_max);
    if (!read && read.error().code != Errc::overloaded) return read.error();
    if (!read || !read.value().is_last) return false;
    Arriving arriving;
    arriving.columns[table.state.id] = described->columns;
    adapters::LogMessage change;
    change.tables = {table.state.id};
    std::string scratch;
    const auto give = [&] {
        arriving.changes = table.job.progress.slot.changes + 1;
        return source_.take_change(change, arriving);
    };
    std::vector<std::string_view> lines;
    std::map<std::vector<std::string>, Child> present;
    for (std::string_view rest = read.value().lines; !rest.empty(); rest.remove_prefix(lines.back().size())) {
        adapters::parse_copy_line(lines.emplace_back(rest.substr(0, rest.find('\n') + 1)), change.after, scratch);
        Child now;
        for (const std::size_t c : described->key)
            now.key.emplace_back(change.after[c].text);
        for (const CascadeLink& link : links)
            now.references.push_back(
                reference_of(places_of(link.parent_columns, described->columns), cells_of(change.after)));
        for (const adapters::mysql::ForeignKey& key : mysql_table(*described).foreign_keys)
            now.parents.push_back(reference_of(places_of(key.columns, described->columns), cells_of(change.after)));
        present[now.key] = now;
    }
    source_.mirror_of(table)->forget_logged_columns();
    const bool is_ahead = read.value().lsn > table.job.progress.slot.lsn;
    change.kind = adapters::LogMessage::Kind::remove;
    change.after.clear();
    for (const Child& child : children) {
        // The mirror may spell a key differently than the database. Such a row is removed and then written again.
        const auto now = present.find(child.key);
        const bool is_gone = now == present.end();
        const bool differs =
            is_gone || now->second.references != child.references || now->second.parents != child.parents;
        for (std::size_t l = 0; l < links.size(); l++) {
            if (is_gone || search.link.on_delete == CascadeAction::cascade)
                add(round.open, links[l], child.references[l]);
            if (differs && is_ahead) add(round.again, links[l], child.references[l]);
        }
        if (!is_gone) continue;
        change.before.assign(described->columns.size(), {});
        for (std::size_t k = 0; k < child.key.size(); k++)
            change.before[described->key[k]] = {adapters::DatabaseCell::State::text, child.key[k]};
        TRY(give());
    }
    change.kind = adapters::LogMessage::Kind::update;
    change.before.clear();
    for (const std::string_view line : lines) {
        adapters::parse_copy_line(line, change.after, scratch);
        TRY(give());
    }
    if (!round.again.empty()) due_lsn_ = read.value().lsn;
    if (store_.is_full(true)) TRY(store_.flush());
    return true;
}

Result<bool> Cascades::read_children() {
    check();
    Job& job = source_.job();
    const std::int64_t began_us = job.clock.monotonic_us();
    const bool is_due = is_waiting() && !searches_.empty();
    if (is_due && (began_us < due_us_ || job.progress.slot.lsn < due_lsn_ || !TRY(database_.is_visible())))
        return false;
    Round round;
    if (is_due) round.open = std::exchange(searches_, {});
    // The loop terminates because only a row that has not been visited yet adds a search.
    while (!round.open.empty()) {
        const Search search = std::move(round.open.extract(round.open.begin()).mapped());
        const auto is_current = [&] {
            const Mirror* const mirror = mirror_of(search.link.child);
            return mirror != nullptr && mirror->is_current();
        };
        if (!is_current() && !search.needs_copy) {
            for (const std::string& value : search.values)
                add(searches_, search.link, value);
            continue;
        }
        std::vector<Child> children;
        bool is_read = !search.needs_copy && TRY(find_children(search, round, children));
        for (std::size_t at = 0; is_read && at < children.size(); at += children_per_read)
            is_read =
                is_current() &&
                TRY(read_again(
                    search, std::span(children).subspan(at, std::min(children_per_read, children.size() - at)), round));
        if (!is_read) copy_with_descendants(search.link.child);
    }
    for (const auto& [name, search] : round.again) {
        for (const std::string& value : search.values)
            add(searches_, search.link, value);
        if (search.needs_copy) add(searches_, search.link, std::nullopt);
    }
    doubted_.clear();
    waiting_since_us_ = 0;
    for (SlotTable* table : database_.tables())
        table->must_save |= std::exchange(table->state.has_unread_rows, false);
    check();
    const std::int64_t now_us = job.clock.monotonic_us();
    if (is_due) due_us_ = now_us - began_us > quick_round_us ? now_us + (now_us - began_us) : 0;
    return is_due;
}

}  // namespace weir::connect
