// Finds the doubtful names of a statement (binder/names.h). Some of those doubts hold only if an event has a member
// of that name, so this also searches the events.
#include "base/ascii.h"
#include "base/text.h"
#include "binder/reads.h"
#include "binder/tokens.h"
#include "definitions/tables.h"
#include "statement/warnings/doubts.h"
#include "syntax/parser.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace weir::statement {
namespace {

constexpr std::size_t members_in_one_scan_max = 50;

class NameChecker {
  public:
    NameChecker(const Context& context, const auth::Caller& caller, const Request& request)
        : context_(context),
          caller_(caller),
          request_{.text = {},
                   .timeout_ms = request.timeout_ms,
                   .arrived_us = request.arrived_us,
                   .committed = request.committed,
                   .pool = request.pool,
                   .worst_health = std::nullopt} {}

    Result<Warnings> run(SqlUse use, const FindNames& find_names) {
        sql::DoubtfulNames names = find_names([this](std::string_view name) { return shape_of(name); });
        if (use == SqlUse::change) TRY(Status(described_));
        std::erase_if(names, [](const sql::DoubtfulName& name) { return name.needs_several_matches; });
        const auto is_grave = [use](const sql::DoubtfulName& name) {
            return use != SqlUse::query && name.warning.code == WarningCode::unbound_condition;
        };
        const auto is_bare = [](const sql::DoubtfulName& name) {
            return name.warning.code == WarningCode::misspelt_member;
        };
        Warnings doubts;
        for (const sql::DoubtfulName& name : names)
            if (is_bare(name) && doubts.empty()) TRY(check_spelling(name.relation, name.member, doubts));
        std::erase_if(names, is_bare);
        std::map<std::string, Members> in_events, in_sample;  // by relation
        const auto asked_for = [&](const sql::DoubtfulName& name) -> Members& {
            return (use == SqlUse::change || is_grave(name) ? in_events : in_sample)[name.relation];
        };
        for (const sql::DoubtfulName& name : names)
            if (!name.relation.empty()) asked_for(name).insert(name.member);
        for (auto& [relation, members] : in_events)
            members = TRY(members_of_events(relation, members));
        for (auto& [relation, members] : in_sample)
            members = TRY(sampled_members(relation));
        for (const sql::DoubtfulName& name : names)
            if (name.relation.empty() || asked_for(name).contains(name.member)) doubts.push_back(name.warning);
        // The list is limited, so the doubts that refuse every statement go first.
        std::stable_partition(doubts.begin(), doubts.end(),
                              [](const Warning& doubt) { return doubt.code != WarningCode::hidden_member; });
        doubts.resize(std::min(doubts.size(), sql::warnings_max));
        return doubts;
    }

  private:
    using Members = std::set<std::string>;

    Status look(query::Pool& pool, const std::string& text, const EachRow::OnRow& on_row) const {
        EachRow rows(on_row, [this] { return !context_.stopping; });
        TRY(read_rows({context_, caller_, request_, rows}, request_.pool != nullptr ? *request_.pool : pool, text,
                      rows));
        return {};
    }

    const sql::TableShape* shape_of(std::string_view written) {
        if (visible_ == nullptr) visible_ = catalog::within(context_.catalog.snapshot(), caller_.streams);
        const std::string name = visible_->declared_name(std::string(written));
        const auto [known, is_new] = shapes_.try_emplace(name);
        sql::TableShape& shape = known->second;
        if (const record::StreamPtr relation = is_new ? visible_->source(name) : nullptr) {
            shape = sql::source_shape(*relation);
            for (const int place : relation->primary_key)
                if (!relation->view)
                    shape.key.push_back(relation->schema.columns[static_cast<std::size_t>(place)].name);
        } else if (is_new && shapes_.size() <= described_tables_max) {
            shape = described(name);
        }
        return shape.columns.empty() ? nullptr : &shape;
    }

    // Only a query knows the columns of plain views, system tables, dead letters, changes and other shards' tables.
    sql::TableShape described(const std::string& name) {
        sql::TableShape shape{name, {}};
        const std::string table =
            name.starts_with("sys.") ? "sys." + sql::quoted_if_needed(name.substr(4)) : sql::quoted_name(name);
        Status listed = look(context_.own_queries, "DESCRIBE SELECT * FROM " + table,
                             [&shape](const auto& row) { shape.columns.emplace_back(row[0].text, row[1].text); });
        if (!listed && listed.error().code != Errc::not_found) described_ = std::move(listed);
        if (shape.columns.empty() || !name.ends_with(apply::changes_suffix)) return shape;
        const sql::TableShape hidden = sql::stream_shape(name, {});
        shape.columns.insert(shape.columns.end(), hidden.columns.begin(), hidden.columns.end());
        shape.hidden = hidden.hidden;
        return shape;
    }

    // Each scan ends at the first event that has one of the members that were not found yet.
    Result<Members> members_of_events(const std::string& relation, const Members& wanted) const {
        Members found;
        std::vector<std::string> left(wanted.begin(), wanted.end());
        // A JSON path cannot contain a double quote, so a name with one can never read a member.
        std::erase_if(left, [](const std::string& member) { return member.find('"') != member.npos; });
        while (!left.empty()) {
            const std::size_t count = std::min(left.size(), members_in_one_scan_max), known = found.size();
            std::vector<std::string> tests;
            for (std::size_t m = 0; m < count; ++m)
                tests.push_back(concat("payload -> ", sql::quote_string("$.\"" + left[m] + '"'), " IS NOT NULL"));
            TRY(look(context_.queries,
                     concat("SELECT ", join_with(tests, ", "), " FROM ", sql::quoted_name(relation), " WHERE ",
                            join_with(tests, " OR "), " LIMIT 1"),
                     [&](const auto& row) {
                         for (std::size_t m = 0; m < count; ++m)
                             if (row[m].integer != 0) found.insert(left[m]);
                     }));
            if (found.size() == known) left.erase(left.begin(), left.begin() + static_cast<std::ptrdiff_t>(count));
            std::erase_if(left, [&found](const std::string& member) { return found.contains(member); });
        }
        return found;
    }

    // A member that no event has is misspelt if a similar name exists. Otherwise its events may be yet to come.
    Status check_spelling(const std::string& relation, const std::string& member, Warnings& doubts) {
        const Members sampled = TRY(sampled_members(relation));
        if (sampled.empty() || sampled.contains(member) || member.find('"') != member.npos) return {};
        std::vector<std::string> known(sampled.begin(), sampled.end());
        for (const auto& column : shape_of(relation)->columns)
            known.push_back(column.first);
        const std::string* in_other_case = sql::find_named(known, member);
        const std::string meant = in_other_case != nullptr ? *in_other_case : nearest(member, known);
        if (meant.empty() || (in_other_case == nullptr && edit_distance(member, meant) * 3 > member.size())) return {};
        bool is_found = false;
        TRY(look(
            context_.queries,
            concat("SELECT 1 FROM ", sql::quoted_name(relation), " WHERE payload -> ", sql::quote_string("$." + member),
                   " IS NOT NULL OR payload -> ", sql::quote_string("$.\"" + member + '"'), " IS NOT NULL LIMIT 1"),
            [&is_found](const auto&) { is_found = true; }));
        if (!is_found)
            doubts.emplace_back(
                WarningCode::misspelt_member,
                concat(member, " is no column of ", relation, ", and no event has that member; did you mean ", meant,
                       "? If the name is right, write payload ->> ", sql::quote_string("$." + member)));
        return {};
    }

    Result<Members> sampled_members(const std::string& relation) {
        if (const auto known = samples_.find(relation); known != samples_.end()) return known->second;
        const record::StreamPtr stream = visible_->source(relation);
        const int payload = stream == nullptr ? -1 : stream->schema.column("payload");
        const std::string within =
            (payload < 0 ? "$" : stream->schema.columns[static_cast<std::size_t>(payload)].path_text) + ".";
        Members found;
        TRY(look(
            context_.own_queries,
            "SELECT DISTINCT replace(field, '\"', '') FROM sys.fields WHERE stream = " + sql::quote_string(relation),
            [&](const auto& row) {
                if (row[0].text.starts_with(within)) found.emplace(row[0].text.substr(within.size()));
            }));
        return samples_[relation] = std::move(found);
    }

    static constexpr std::size_t described_tables_max = 500;  // as many as a query may name
    const Context& context_;
    const auth::Caller& caller_;
    const Request request_;
    std::shared_ptr<const catalog::CatalogSnapshot> visible_;
    std::map<std::string, sql::TableShape> shapes_;  // a shape without columns is an unknown table
    std::map<std::string, Members> samples_;
    Status described_;  // the last failure to describe a table that exists
};

}  // namespace

Result<Warnings> name_doubts(const Context& context, const auth::Caller& caller, const Request& request, SqlUse use,
                             const FindNames& find_names) {
    return NameChecker(context, caller, request).run(use, find_names);
}

Result<Warnings> change_doubts(const Run& run, bool has_several_matches) {
    const std::string text = sql::respelled_statement(run.request.text).value_or(run.request.text);
    const std::vector<sql::Token> tokens = TRY(sql::tokenize(text));
    syntax::Tree tree(tokens);
    const syntax::Change change = TRY(syntax::parse_change(tree, syntax::Grammar::weir));
    return name_doubts(run.context, run.caller, run.request, SqlUse::change, [&](const sql::FindShape& find) {
        sql::DoubtfulNames names = sql::doubtful_names(tree, change, find);
        for (sql::DoubtfulName& name : names)
            name.needs_several_matches = name.needs_several_matches && !has_several_matches;
        // The condition of an UPDATE or DELETE has a stricter guard (delete_guard.h).
        if (change.query != nullptr)
            std::ranges::move(sql::bare_members(tree, *change.query, find, sql::RunBy::query),
                              std::back_inserter(names));
        return names;
    });
}

}  // namespace weir::statement
