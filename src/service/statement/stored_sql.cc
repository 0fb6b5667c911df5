#include "statement/stored_sql.h"

#include "base/ascii.h"
#include "base/crc32c.h"
#include "base/format_rules.h"
#include "base/text.h"
#include "binder/staging_columns.h"
#include "cluster/shard_calls.h"
#include "definitions/saved_query.h"
#include "sql/same_sql.h"
#include "sql/script.h"
#include "statement/doubts.h"
#include "statement/freshness.h"
#include "statement/outdated_sql.h"
#include "statement/plans/sql_check.h"
#include "syntax/stale_clause.h"

#include <algorithm>
#include <utility>

namespace weir::statement {
namespace {

// A star may cover a mirror's staging column, because it follows the rename.
Status check_no_staging_name(SqlCheck& check, const std::string& text) {
    for (const sql::ScriptStatement& statement : sql::statements_of(text)) {
        const auto reads =
            sql::query_reads(statement.text, [&check](std::string_view name) { return check.relations.find(name); });
        if (!reads) continue;
        for (const sql::ColumnRead& read : reads.value().columns)
            if (read.by != sql::ColumnRead::By::star && sql::is_staging_name(read.column))
                return sql::staging_column_error(read.column);
    }
    return {};
}

// The digest includes what the names refer to. So old tokens stay invalid if the same text is created again and then
// reads other columns.
os::Digest new_token_digest(const apply::StoredSql& object) {
    std::vector<std::string> meanings;
    meanings.reserve(object.texts.size());
    for (const apply::StoredText& text : object.texts)
        meanings.push_back(text.bound.meanings());
    std::ranges::sort(meanings);
    return os::Sha256().of(os::hex_of(object.text_digest()) + join_with(meanings, "\n"));
}

// Whether two saved queries declare the same parameters, apart from formatting.
bool has_same_parameters(const std::string& first, const std::string& second) {
    const auto is_same = [](const apply::DeclaredParameter& a, const apply::DeclaredParameter& b) {
        return a.name == b.name && a.type_name() == b.type_name() && a.has_default == b.has_default &&
               a.default_text == b.default_text &&
               std::ranges::equal(a.checks, b.checks,
                                  [](const auto& x, const auto& y) { return sql::is_same_expression(x, y); });
    };
    const auto these = apply::declared_parameters(first), those = apply::declared_parameters(second);
    return these && those && std::ranges::equal(these.value(), those.value(), is_same);
}

Warnings type_doubts(SqlCheck& check, const sql::BoundSql& text) {
    Warnings doubts;
    const sql::FindShape find = [&check](std::string_view name) { return check.relations.find(name); };
    for (const sql::ScriptStatement& statement : sql::statements_of(text.sql))
        if (const auto query = sql::rewrite_query(query_as_it_runs(statement.text, text.has_old_rules), find))
            add_all(doubts, query.value().warnings);
    return doubts;
}

// A text from a PostgreSQL client would be saved, and would then fail each time that it runs.
Status check_no_schema(SqlCheck& check, const sql::BoundSql& text, const std::string& where) {
    constexpr std::string_view schema = "public.";
    for (const sql::BoundSql::Table& table : text.tables) {
        if (!lower_ascii(table.name).starts_with(schema) || check.relations.find(table.name) != nullptr) continue;
        if (const std::string name = table.name.substr(schema.size()); check.relations.find(name) != nullptr)
            return make_error(Errc::invalid_argument, where, " reads ", table.name,
                              ", but only the PostgreSQL port has the schema public: write ", name);
    }
    return {};
}

// Returns the doubts of the CHECKs of a saved query's parameters.
Result<Warnings> doubts_of_checks(SqlCheck& check, const std::string& parameters) {
    const std::vector<apply::DeclaredParameter> declared = TRY(apply::declared_parameters(parameters));
    Warnings doubts;
    for (const apply::DeclaredParameter& one : declared) {
        for (const std::string& condition : one.checks) {
            const std::string query = TRY(apply::with_lists_read("SELECT " + condition, declared));
            for (const Warning& doubt : type_doubts(check, {apply::with_numbered_parameters(query, declared, true)}))
                doubts.emplace_back(doubt.code, concat("CHECK (", condition, "): ", doubt.text));
        }
    }
    return doubts;
}

}  // namespace

Status check_storable(const Context& context, const std::string& text) {
    const Format format = context.catalog.snapshot()->format;
    for (const sql::ScriptStatement& statement : sql::statements_of(text))
        if (syntax::ends_with_allow_stale(statement.text))
            TRY(require_format(format, since::stored_allow_stale, "storing ALLOW STALE"));
    for (sql::Token token = syntax::next_token(text, 0); token.kind != sql::TokenKind::end;) {
        const sql::Token word = std::exchange(token, syntax::next_token(text, token.end()));
        if (word.is_word("SEMANTICS") && token.kind == sql::TokenKind::number)
            TRY(require_format(format, since::corrected_queries, "storing a query with SEMANTICS"));
        if (word.is_word("weir_random"))
            TRY(require_format(format, since::corrected_queries, "storing PostgreSQL's random()"));
    }
    return {};
}

Status check_new_texts(const Context& context, const apply::StoredSql& object) {
    SqlCheck check(context);
    const auto old = apply::StoredSql::find(check.objects(), object.kind->name, object.name);
    Warnings doubts;
    for (const apply::StoredText& text : object.texts)
        if (!old || old->version_like(text.bound).first == nullptr)
            for (const Warning& doubt : type_doubts(check, text.bound))
                doubts.emplace_back(doubt.code, concat(title_of(object, text), ": ", doubt.text));
    TRY(refuse_doubts(SqlUse::definition, doubts, nothing_changed));
    constexpr std::size_t parameters = apply::QueryMember::parameters;
    if (object.kind->name != log::saved_query_kind_name || object.body.size() <= parameters ||
        (old && has_same_parameters(old->body[parameters], object.body[parameters])))
        return {};
    // A CHECK guards what a token may read, so it has the rules of a change. Saving reports any other error.
    const Result<Warnings> of_checks = doubts_of_checks(check, object.body[parameters]);
    return of_checks ? refuse_doubts(SqlUse::change, of_checks.value(), nothing_changed) : Status();
}

Result<catalog::Changed> save_sql(const Context& context, const apply::CatalogKind& kind, const std::string& name,
                                  apply::ObjectBody body) {
    body.resize(kind.members.size());
    if (!check_ready(context) || !apply::check_object(kind, name, body, context.catalog.snapshot()->format))
        return context.catalog.put_object(kind, name, std::move(body));  // which gives the error, if there is one
    (void)catch_up_with_leader(context);
    SqlCheck check(context);
    apply::StoredSql next = apply::StoredSql::of(kind, name, std::move(body));
    const apply::StoredSql old = apply::StoredSql::find(check.objects(), kind.name, name).value_or(apply::StoredSql());
    apply::StoredSql as_before = next;  // gets the old spelling of each text that is unchanged
    bool keeps_meaning = true;
    Warnings warnings;
    for (std::size_t i = 0; i < next.texts.size(); ++i) {
        apply::StoredText& text = next.texts[i];
        TRY(check_storable(context, text.bound.sql));
        const std::string where = title_of(next, text);
        const auto [same, version] = old.version_like(text.bound);
        const std::optional<sql::Drift> drift = same != nullptr ? check.relations.drift(*version) : std::nullopt;
        text.bound.has_old_rules =
            check.definitions().format < since::corrected_queries || (same != nullptr && same->bound.has_old_rules);
        if (same != nullptr && rule_change(same->bound.sql, text.bound.sql) == RuleChange::omitted)
            warnings.emplace_back(WarningCode::flow_behavior,
                                  concat(where,
                                         " ended with SEMANTICS 11, and now has the new rules, so its results "
                                         "can change. To keep them, add that clause again"));
        if (same != nullptr) {
            as_before.texts[i].bound.sql = same->bound.sql;
            text.bound.tables = version->tables;
            text.earlier = same->earlier;
        }
        if (drift && !drift->is_within_table) {
            if (version != &same->bound)
                return make_error(Errc::conflict, where,
                                  " has followed a rename, and this is its old text: ", drift->error.detail);
            warnings.emplace_back(WarningCode::changed_meaning, concat(where, " still fails: ", drift->error.detail));
            continue;
        }
        if (drift)
            warnings.emplace_back(WarningCode::changed_meaning,
                                  concat(where, " now reads another column: ", drift->error.detail));
        keeps_meaning = keeps_meaning && !drift;
        if (same == nullptr) TRY(check_no_staging_name(check, text.bound.sql));
        text.bound = check.relations.bind(text.bound);
        if (next.has_tokens() && same == nullptr) TRY(check_no_schema(check, text.bound, where));
        for (sql::BoundSql::Table& table : text.bound.tables) {
            table.replaced.clear();
            table.undeclared.clear();
        }
        // A plain view and an alert get their doubts about types when their query is tried.
        for (const Warning& doubt : next.has_tokens() ? type_doubts(check, text.bound) : Warnings())
            warnings.emplace_back(doubt.code, concat(where, ": ", doubt.text));
    }
    constexpr std::size_t parameters = apply::QueryMember::parameters;
    if (kind.name == log::saved_query_kind_name) add_all(warnings, TRY(doubts_of_checks(check, next.body[parameters])));
    if (old.kind != nullptr && kind.name == log::saved_query_kind_name &&
        has_same_parameters(old.body[parameters], next.body[parameters]))
        as_before.body[parameters] = old.body[parameters];
    if (next.has_tokens()) {
        const bool is_same = old.kind != nullptr && as_before.text_digest() == old.text_digest();
        next.digest = !keeps_meaning ? os::random_digest() : is_same ? old.token_digest() : new_token_digest(next);
    }
    catalog::Changed saved = TRY(context.catalog.put_object(kind, name, next.stored()));
    saved.warnings = std::move(warnings);
    return saved;
}

SqlReview review_sql(const Context& context) {
    SqlCheck check(context);
    SqlReview review;
    for (apply::StoredSql& object : apply::StoredSql::all(check.objects())) {
        const bool is_completed = check.complete(object);
        const bool is_settled =
            check.definitions().format >= since::corrected_queries && settle_semantics(object, check.relations);
        if (is_completed || is_settled) review.rebindings.push_back(object.rebinding());
        for (const apply::StoredText& text : object.texts) {
            Status works = check.works(text.bound);
            if (works) works = check_not_refused(text.bound, check.relations);
            if (!works)
                review.faults.try_emplace(object.title(),
                                          concat(title_of(object, text), " fails: ", works.error().detail));
        }
    }
    return review;
}

std::uint32_t review_checksum(const Context& context) {
    const auto present = context.catalog.snapshot();
    std::uint32_t checksum = 0;
    for (const apply::CatalogKind& kind : apply::catalog_kinds()) {
        if (!apply::binding_place(kind)) continue;
        for (const auto& [name, object] : apply::objects_of(*present->objects, kind))
            checksum = crc32c(checksum, concat(name, ' ', object->updated_at_ms));
    }
    if (checksum == 0) return checksum;  // there is no stored SQL
    for (const auto& stream : present->streams)
        checksum = crc32c(checksum, stream.value->statement);
    for (const auto& view : present->views)
        checksum = crc32c(checksum, view.value->statement);
    const std::size_t names = cluster::is_sharded(context.shards) ? context.shards->directory()->names.size() : 0;
    return crc32c(checksum, concat(names, ' ', format_text(present->format)));
}

}  // namespace weir::statement
