#include "pgsql/translate.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "pgsql/detail/translator.h"
#include "pgsql/reasons.h"
#include "record/now_default.h"
#include "syntax/parser.h"
#include "syntax/stale_clause.h"

#include <algorithm>

namespace weir::pgsql {
namespace {

constexpr std::size_t depth_max = syntax::height_max;  // of expressions and queries together
constexpr std::size_t printed_bytes_max =
    8 * limits::query_bytes_max;  // all parts together, each as often as it is copied

Problem problem_at(std::int64_t position, Reason reason, std::string message) {
    const std::string_view state = state_of(reason);
    return {std::string(state.empty() ? "42601" : state), std::move(message), position, reason};
}

Translation refusal(const Error& error) {
    return {error.code == Errc::too_large ? Problem{"54000", error.detail} : detail::syntax_problem(error)};
}

// Parses the statement, and gives its tree and its root to `use`.
Translation with_tree(std::string_view text, bool is_change, const auto& use) {
    std::deque<std::string> texts;
    Result<std::vector<syntax::Token>> tokens = detail::read_tokens(text, texts);
    if (!tokens) return refusal(tokens.error());
    if (const Status fits = syntax::check_statement_size(text.size(), tokens.value().size()); !fits)
        return refusal(fits.error());
    syntax::Tree tree(tokens.value());
    if (is_change) {
        const Result<syntax::Change> change = syntax::parse_change(tree, syntax::Grammar::postgres);
        return change ? use(tree, change.value()) : refusal(change.error());
    }
    const Result<const syntax::Query*> root = syntax::parse_query(tree, syntax::Grammar::postgres);
    return root ? use(tree, *root.value()) : refusal(root.error());
}

Translation translate_text(std::string_view text, bool is_change, const Session& session,
                           std::span<const Parameter> parameters) {
    return with_tree(text, is_change, [&](const syntax::Tree& tree, const auto& root) {
        // Some of the queries that tools ask about keys need what we lack. They then find no keys, and do not fail.
        bool shows_keys = detail::asks_for_keys(tree);
        Translation first = detail::Translator(tree, session, parameters, shows_keys).run(root);
        if (first.error && std::exchange(shows_keys, false))
            first = detail::Translator(tree, session, parameters).run(root);
        // In SELECT $1, n = $1 the first result learns its type only from the second.
        std::vector<Parameter> typed(parameters.begin(), parameters.end());
        typed.resize(first.parameters.size());
        bool has_learned = false;
        for (std::size_t i = 0; i < typed.size(); ++i)
            if (std::exchange(typed[i].type, first.parameters[i]) == Type::unknown) has_learned = true;
        Translation out = has_learned ? detail::Translator(tree, session, typed, shows_keys).run(root) : first;
        if (!out.error && syntax::ends_with_allow_stale(tree.tokens)) out.sql += " ALLOW STALE";
        return out;
    });
}

// Returns the query of an EXPLAIN, at the same position in its text. Nothing: it is no EXPLAIN.
std::optional<std::string> explained_query(std::string_view text) {
    const std::string_view first = syntax::first_word(text);
    if (!syntax::same_word(first, "explain")) return std::nullopt;
    const auto position = static_cast<std::size_t>(first.data() - text.data());
    return std::string(text).replace(position, first.size(), first.size(), ' ');
}

// Says whether our own SQL has the syntax of the query, which names no schema.
bool may_be_ours(std::string_view query) {
    const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
    const auto is_schema = [](const syntax::Token& name, const syntax::Token& dot) {
        return dot.is(".") && syntax::token_value(name) == "public";
    };
    return parsed && std::ranges::adjacent_find(parsed.value().tokens, is_schema) == parsed.value().tokens.end();
}

}  // namespace

namespace detail {

Problem too_long(std::string_view text) {
    return {"54000", concat("a statement may have ", limits::sql_bytes_max, " bytes, this one has ", text.size())};
}

Problem syntax_problem(const Error& error) {
    return problem_at(error.position, error.reason, error.detail);
}

std::vector<Column> Translator::result_columns(Selected& whole) {
    settle(whole);
    std::vector<Column> columns;
    for (Field& item : whole.items) {
        const Type type = item.value.type;
        if (type == Type::regclass || type == Type::regtype || type == Type::regproc) item.value = as_text(item.value);
        columns.push_back({stored_ ? item.alias : item.name, type == Type::span ? Type::interval : item.value.type,
                           item.value.shown_modifier()});
        columns.back().has_months = type == Type::span;
    }
    return columns;
}

Translation Translator::run(const syntax::Query& root) {
    root_ = &root;
    Selected whole = query(root, nullptr);
    Translation out;
    out.columns = result_columns(whole);
    out.sql = whole.sql();
    // The engine wants as many arguments as the highest number that is left in the SQL.
    if (arguments_.empty()) return finished(std::move(out));
    for (const syntax::Token& parameter : syntax::parameters_in(out.sql)) {
        const auto number = leading_number<std::size_t>(parameter.text.substr(1));
        if (number == 0 || number > arguments_.size()) continue;
        out.arguments.resize(std::max(out.arguments.size(), number));
        out.arguments[number - 1] = arguments_[number - 1];
    }
    return finished(std::move(out));
}

Translation Translator::finished(Translation out) {
    is_within_limits(0, out.sql.size());
    if (error_ || lack_) return {error_ ? error_ : lack_};
    for (const Parameter& one : parameters_)
        out.parameters.push_back(one.type == Type::unknown ? Type::text : one.type);
    out.settings = std::move(settings_);
    out.signals = std::move(signals_);
    out.notices = std::move(notices_);
    out.respellings = std::move(respellings_);
    out.reads_streams = reads_streams_;
    out.counts_local_days = counts_local_days_;
    for (const Relation* relation : read_) {
        out.relations.push_back(relation->name);
        out.has_local_times |= std::ranges::count(relation->columns, Type::timestamp, &Column::type) > 0;
    }
    out.has_local_times |= std::ranges::count(out.columns, Type::timestamp, &Column::type) > 0;
    return out;
}

Value Translator::fail(std::size_t token, const char* state, std::string message) {
    if (!error_) error_ = {state, std::move(message), static_cast<std::int64_t>(tree_.tokens[token].position)};
    return {};
}

Value Translator::lack(std::size_t token, const char* state, std::string message) {
    if (!lack_) lack_ = {state, std::move(message), static_cast<std::int64_t>(tree_.tokens[token].position)};
    return {};
}

Value Translator::fail(std::size_t token, Reason reason, std::string message) {
    if (!error_)
        error_ = problem_at(static_cast<std::int64_t>(tree_.tokens[token].position), reason, std::move(message));
    return {};
}

Value Translator::lack(std::size_t token, Reason reason, std::string message) {
    if (!lack_) lack_ = problem_at(static_cast<std::int64_t>(tree_.tokens[token].position), reason, std::move(message));
    return {};
}

void Translator::notice(std::string_view text) {
    if (std::ranges::count(notices_, text) == 0) notices_.emplace_back(text);
}

// A text without a call or a qualified name could also be a word of a message.
void Translator::note_respelling(const std::string& translated, syntax::TokenSpan written) {
    constexpr std::size_t respellings_max = 256, tokens_max = 64;
    if (respellings_.size() >= respellings_max || written.last - written.first > tokens_max ||
        translated.find_first_of("(.") == std::string::npos)
        return;
    std::string text;
    for (std::size_t t = written.first; t < written.last; ++t) {
        const syntax::Token& token = tree_.tokens[t];
        append_all(text, t == written.first || tree_.tokens[t - 1].end() == token.position ? "" : " ", token.text);
    }
    respellings_.push_back({translated, std::move(text)});
}

bool Translator::is_on(std::string_view name) const {
    const std::string* value = setting(name);
    return value != nullptr && *value == "on";
}

bool Translator::is_within_limits(std::size_t token, std::size_t bytes) {
    printed_bytes_ += bytes;
    if (depth_ > depth_max)
        fail(token, "54001", concat("the query is nested too deeply: the limit is ", depth_max, " levels"));
    if (bytes > limits::query_bytes_max || printed_bytes_ > printed_bytes_max)
        fail(token, "54000",
             concat("the query is too long: with its parameters, and as our own SQL, it may have ",
                    limits::query_bytes_max, " bytes"));
    return !error_;
}

const std::string* Translator::setting(std::string_view name) const {
    for (const auto& [known, value] : session_.settings)
        if (same_text(known, name)) return &value;
    return nullptr;
}

const Relation* Translator::find_relation(std::string_view name) {
    if (!relations_) relations_ = session_.relations ? session_.relations() : std::span<const Relation>();
    if (const Relation* known = syntax::find_named(*relations_, name, &Relation::name)) return known;
    if (const Relation* known = syntax::find_named(described_, name, &Relation::name)) return known;
    std::optional<Relation> described = session_.describe && !error_ ? session_.describe(name) : std::nullopt;
    return described ? &described_.emplace_back(std::move(*described)) : nullptr;
}

}  // namespace detail

std::string in_written_words(std::string_view message, const Translation& translation) {
    const auto is_inside_word = [message](std::size_t at) {
        const auto is_of_word = [](char c) { return is_ascii_letter(c) || is_digit(c) || c == '_'; };
        return at > 0 && at < message.size() && is_of_word(message[at - 1]) && is_of_word(message[at]);
    };
    std::string out;
    for (std::size_t at = 0; at < message.size();) {
        const Respelling* longest = nullptr;
        for (const Respelling& one : translation.respellings)
            if (message.substr(at).starts_with(one.translated) && !is_inside_word(at) &&
                !is_inside_word(at + one.translated.size()) &&
                (longest == nullptr || one.translated.size() > longest->translated.size()))
                longest = &one;
        out += longest != nullptr ? std::string_view(longest->written) : message.substr(at, 1);
        at += longest != nullptr ? longest->translated.size() : 1;
    }
    return out;
}

void add_column(std::vector<Relation>& relations, std::string_view table, std::string_view kind,
                std::string_view column, std::string_view type, bool is_uuid, std::string_view default_value) {
    if (relations.empty() || relations.back().name != table)
        relations.push_back({std::string(table), {}, kind == "stream", kind == "table"});
    relations.back().columns.push_back({std::string(column), type_of_column(type), modifier_of_column(type), is_uuid,
                                        default_value == record::now_default});
    relations.back().columns.back().has_only_ms = type == "TIMESTAMP" || type == "TIMESTAMP LOCAL";
}

Translation translate(std::string_view text, const Session& session, std::span<const Parameter> parameters) {
    const std::optional<std::string> explained = explained_query(text);
    if (!explained) return translate_text(text, false, session, parameters);
    Translation out = translate_text(*explained, false, session, parameters);
    if (out.error && may_be_ours(*explained))
        out = {
            .error = {},
            .sql = *explained,
            .notices = {"this query has Weirhouse's meaning, because it has none in PostgreSQL: " + out.error->message},
            .reads_streams = true};
    if (out.error) return out;
    out.sql.insert(0, "EXPLAIN ");
    out.columns = {{"plan", Type::text}};
    out.settings.clear();
    out.signals.clear();
    return out;
}

Translation translate_change(std::string_view text, const Session& session, std::span<const Parameter> parameters) {
    return translate_text(text, true, session, parameters);
}

std::optional<Problem> syntax_error(std::string_view text, bool is_change) {
    const std::optional<std::string> explained = is_change ? std::nullopt : explained_query(text);
    if (explained && may_be_ours(*explained)) return std::nullopt;
    return with_tree(explained ? *explained : text, is_change,
                     [](const syntax::Tree&, const auto&) { return Translation(); })
        .error;
}

}  // namespace weir::pgsql
