#include "schemas/resolution.h"

#include "base/utf8.h"
#include "schemas/json_tree.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace weir::schemas {
namespace {

class Resolver {
  public:
    Resolver(const TypeGraph& before, const TypeGraph& after, bool may_fill)
        : before_(before), after_(after), fill_bytes_left_(may_fill ? filled_bytes_max : 0) {}

    Resolution run() {
        values(before_.root, after_.root);
        if (!spend(0)) found_.changes = {change_of_everything()};
        return std::move(found_);
    }

  private:
    using Change = PathChange::Kind;
    using Kind = TypeGraph::Kind;
    using Member = TypeGraph::Member;
    using Node = TypeGraph::Node;
    using Pair = std::pair<std::size_t, std::size_t>;
    // The names of the members of all branches of a choice, in each version.
    struct Siblings {
        std::set<std::string_view> old, now;
    };
    static constexpr std::size_t steps_max = 1'000'000, filled_bytes_max = 16 * limits::kib, what_bytes_max = 300;

    bool spend(std::size_t steps) {
        steps_ += old_path_.size() > depth_max ? steps_max : steps;
        return steps_ < steps_max && found_.changes.size() <= path_changes_max;
    }

    std::string place() const { return pattern_text(old_path_); }

    // The bytes of its paths count towards `steps_max`, which limits the size of the stored changes.
    PathChange change_here(Change kind, const std::string& what) {
        (void)spend(place().size() + pattern_text(new_path_).size());
        return {.kind = kind,
                .old_path = old_path_,
                .new_path = new_path_,
                .what = std::string(cut_utf8(what, what_bytes_max))};
    }
    PathChange& add(Change kind, const std::string& what) {
        return found_.changes.emplace_back(change_here(kind, what));
    }

    template <class Walk>
    void below(std::string_view old_step, std::string_view new_step, const Walk& walk) {
        if (!spend(1)) return;
        old_path_.emplace_back(old_step);
        new_path_.emplace_back(new_step);
        walk();
        old_path_.pop_back();
        new_path_.pop_back();
    }

    static std::string meaning_of(const TypeGraph& graph, std::size_t node) {
        std::string text;
        for (const std::size_t branch : graph.branches_of(node))
            append_all(text, text.empty() ? "" : " or ", graph.nodes[branch].meaning);
        return text.empty() ? "null" : text;
    }

    static bool continues(const Node& old, const Node& now) {
        if (old.kind == Kind::unknown || now.kind == Kind::unknown) return true;
        return old.kind == now.kind && old.meaning == now.meaning &&
               (old.names.empty() || std::ranges::count(now.names, old.names.front()) > 0);
    }

    // Takes the branches that belong together out of both lists.
    std::vector<Pair> pair_branches(std::vector<std::size_t>& old, std::vector<std::size_t>& now) {
        std::vector<Pair> pairs;
        std::set<std::size_t> taken;
        for (const std::size_t from : old) {
            if (!spend(old_path_.empty() ? after_.nodes.size() : now.size())) break;
            const Node& earlier = before_.nodes[from];
            const std::size_t known = pairs.size();
            for (const std::size_t to : now) {
                // Records of one name belong together by their order.
                const bool is_record = earlier.kind == Kind::object;
                if (continues(earlier, after_.nodes[to]) &&
                    (!is_record || (pairs.size() == known && taken.insert(to).second)))
                    pairs.emplace_back(from, to);
            }
            // A Protobuf record may still be a message that has become a part of another.
            if (pairs.size() > known || !old_path_.empty() || earlier.members.empty() || earlier.members[0].number == 0)
                continue;
            const auto part = std::ranges::find(after_.nodes, earlier.names, &Node::names);
            if (part != after_.nodes.end()) pairs.emplace_back(from, part - after_.nodes.begin());
        }
        for (const Pair& pair : pairs) {
            std::erase(old, pair.first);
            std::erase(now, pair.second);
        }
        // The JSON does not show the name of a type.
        if (old.size() == 1 && now.size() == 1 && before_.nodes[old[0]].meaning == after_.nodes[now[0]].meaning)
            pairs.emplace_back(std::exchange(old, {})[0], std::exchange(now, {})[0]);
        return pairs;
    }

    void values(std::size_t old_type, std::size_t new_type) {
        std::vector<std::size_t> old = before_.branches_of(old_type), now = after_.branches_of(new_type);
        Siblings siblings;
        for (const std::size_t branch : old)
            for (const Member& member : before_.nodes[branch].members)
                siblings.old.insert(member.name);
        for (const std::size_t branch : now)
            for (const Member& member : after_.nodes[branch].members)
                siblings.now.insert(member.name);
        if (!spend(siblings.old.size() + siblings.now.size())) return;
        const bool had_values = !old.empty();
        const std::vector<Pair> pairs = pair_branches(old, now);
        // Another type of record beside the known ones changes none of their fields.
        const auto is_new_record = [&](std::size_t branch) {
            return old.empty() && !siblings.old.empty() && after_.nodes[branch].kind == Kind::object;
        };
        compare_types(old_type, new_type, had_values && (pairs.empty() || !std::ranges::all_of(now, is_new_record)));
        for (const Pair& pair : pairs)
            branch_once(pair, siblings);
    }

    void compare_types(std::size_t old_type, std::size_t new_type, bool is_redefined) {
        const Node &old = before_.nodes[old_type], &now = after_.nodes[new_type];
        if (!is_redefined && old.sql_type() == now.sql_type()) return;
        const std::string from = is_redefined ? meaning_of(before_, old_type) : old.sql_type();
        const std::string to = is_redefined ? meaning_of(after_, new_type) : now.sql_type();
        PathChange& change = add(is_redefined ? Change::redefined : Change::retyped,
                                 concat("changed ", place(), from.empty() ? "" : " from ", from, " to ", to));
        change.old_type = old.sql_type();
        change.new_type = now.sql_type();
        // A column reads a plain number as a time since 1970, and so does a consumer that expects a timestamp.
        change.ends_time = old.column_type == "TIMESTAMP" && now.column_type == "INTEGER" &&
                           (from == "date" || to.starts_with("time-"));
    }

    // A type that contains itself has endless paths. If it has changed, then so has all that is below each repetition.
    void branch_once(Pair pair, const Siblings& siblings) {
        if (unchanged_.contains(pair)) return;
        if (!open_.try_emplace(pair).second) {
            open_[pair].push_back(change_here(Change::redefined, "changed the type that repeats at " + place()));
            ++open_repetitions_;
            return;
        }
        const auto known = std::ssize(found_.changes);
        const std::size_t repetitions_before = open_repetitions_;
        const Node &old = before_.nodes[pair.first], &now = after_.nodes[pair.second];
        if (old.kind == Kind::object && now.kind == Kind::object) members(old, pair.second, siblings);
        if (old.kind == Kind::choice && now.kind == Kind::choice && spend(open_.size() > depth_max ? steps_max : 1))
            values(pair.first, pair.second);
        else if (!old.parts.empty() && !now.parts.empty())
            below(any_step, any_step, [&] { values(old.parts[0], now.parts[0]); });
        if (spend(old.symbols.size() + now.symbols.size())) symbols(old, now);
        const std::vector<PathChange> repetitions = std::move(open_.extract(pair).mapped());
        open_repetitions_ -= repetitions.size();
        std::vector<PathChange>& changes = found_.changes;
        if (std::ssize(changes) == known && open_repetitions_ == repetitions_before) unchanged_.insert(pair);
        if (std::any_of(changes.begin() + known, changes.end(),
                        [](const auto& one) { return one.kind != Change::added; }))
            changes.insert(changes.end(), repetitions.begin(), repetitions.end());
    }

    void symbols(const Node& old, const Node& now) {
        for (const auto& [identity, name] : old.symbols) {
            const auto same = now.symbols.find(identity);
            if (same != now.symbols.end() && same->second == name) continue;
            add(Change::redefined, same == now.symbols.end()
                                       ? concat("dropped the value ", name, " of ", place())
                                       : concat("renamed the value ", name, " of ", place(), " to ", same->second));
            return;
        }
        for (const auto& [identity, name] : now.symbols) {
            if (old.default_symbol.empty() || old.symbols.contains(identity)) continue;
            add(Change::redefined, concat("added the value ", name, " to ", place(),
                                          ", which earlier consumers read as ", old.default_symbol));
            return;
        }
    }

    // Returns the member of `now` that continues each member of `old`, or null.
    static std::vector<const Member*> successors(const Node& old, const Node& now) {
        std::map<std::string_view, const Member*> by_name;
        std::map<std::uint32_t, const Member*> by_number;
        std::set<std::string_view> old_names;
        for (const Member& member : old.members)
            old_names.insert(member.name);
        for (const Member& member : now.members) {
            by_name[member.name] = &member;
            if (member.number != 0) by_number[member.number] = &member;
            for (const std::string& alias : member.aliases)
                if (!old_names.contains(member.name)) by_name.try_emplace(alias, &member);
        }
        std::vector<const Member*> found;
        for (const Member& member : old.members) {
            const Member* next =
                member.number != 0 && !by_number.empty() ? by_number[member.number] : by_name[member.name];
            for (const std::string& alias : member.aliases)
                if (next == nullptr && !old_names.contains(alias)) next = by_name[alias];
            found.push_back(next);
        }
        return found;
    }

    void members(const Node& old, std::size_t new_type, const Siblings& siblings) {
        const Node& now = after_.nodes[new_type];
        const std::vector<const Member*> next = successors(old, now);
        const std::set<const Member*> continued(next.begin(), next.end());
        const Member* gained = nullptr;
        for (const Member& member : now.members) {
            if (continued.contains(&member)) continue;
            gained = &member;
            below(member.name, member.name, [&] {
                const std::string what =
                    concat("added ", pattern_text(new_path_), " with the default ", member.default_json);
                add(Change::added, member.default_json.empty() ? "" : what).new_type =
                    after_.nodes[member.type].sql_type();
            });
        }
        for (std::size_t m = 0; m < next.size(); ++m) {
            const Member& member = old.members[m];
            if (next[m] == nullptr)
                below(member.name, member.name, [&] { drop(member, new_type, gained); });
            else
                below(member.name, next[m]->name, [&] { follow(member, *next[m], siblings); });
        }
    }

    void follow(const Member& old, const Member& now, const Siblings& siblings) {
        if (old.name != now.name) {
            const bool is_shared = siblings.old.contains(now.name) || siblings.now.contains(old.name);
            add(is_shared ? Change::redefined : Change::renamed,
                concat("renamed ", place(), " to ", pattern_text(new_path_),
                       is_shared ? ", and another field has one of these names" : ""));
        }
        if (old.number != 0 && old.default_json.empty() != now.default_json.empty())
            add(Change::redefined, concat("changed whether an unset ", place(), " is NULL"));
        values(old.type, now.type);
    }

    // A default says what an old consumer reads, but not whether a new field has the real value now.
    void drop(const Member& old, std::size_t record, const Member* gained) {
        const bool is_filled = old.can_be_filled && fill({record, old.name, old.default_json});
        const bool was_filled = before_.nodes[old.type].kind == Kind::unknown;
        if (is_filled && (gained == nullptr || was_filled)) return;
        add(Change::dropped, concat("dropped ", place(), gained == nullptr ? "" : " and added " + gained->name));
    }

    bool fill(FilledField field) {
        for (const FilledField& known : found_.filled)
            if (known.record == field.record && known.name == field.name) return known.json == field.json;
        const std::size_t bytes = sizeof(R"("":,)") + field.name.size() + field.json.size();
        if (bytes > fill_bytes_left_) return false;
        fill_bytes_left_ -= bytes;
        found_.filled.push_back(std::move(field));
        return true;
    }

    const TypeGraph &before_, &after_;
    std::size_t fill_bytes_left_;
    PathPattern old_path_, new_path_;
    std::map<Pair, std::vector<PathChange>> open_;  // the types on the way here, each with its repetitions
    std::set<Pair> unchanged_;
    std::size_t open_repetitions_ = 0, steps_ = 0;
    Resolution found_;
};

}  // namespace

std::string pattern_text(const PathPattern& path) {
    std::string text = "$";
    for (const std::string& step : path)
        text += step == any_step ? "[*]" : member_step(step);
    return text;
}

PathChange change_of_everything() {
    return {.what = "more changes than can be tracked"};
}

Resolution resolve(const TypeGraph& before, const TypeGraph& after, bool may_fill) {
    if (before.nodes.empty() || after.nodes.empty()) return {};
    return Resolver(before, after, may_fill).run();
}

}  // namespace weir::schemas
