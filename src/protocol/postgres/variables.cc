#include "postgres/variables.h"

#include "base/ascii.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "record/time.h"
#include "sql/stream_scope.h"

#include <algorithm>
#include <array>
#include <initializer_list>

namespace weir::postgres {
namespace {

constexpr std::size_t variables_bytes_max = 16 << 10;

enum class Rule : std::uint8_t { fixed, any, boolean, encoding, date_style, zone, duration, isolation, interval_style };

struct Variable {
    std::string_view name, initial;
    Rule rule = Rule::any;
    bool is_reported = false;
};

constexpr std::array known_variables{
    Variable{"application_name", "", Rule::any, true},
    Variable{"block_size", "8192", Rule::fixed},
    Variable{"bytea_output", "hex", Rule::fixed},
    Variable{"client_encoding", "UTF8", Rule::encoding, true},
    Variable{"client_min_messages", "notice"},
    Variable{"DateStyle", "ISO, MDY", Rule::date_style, true},
    Variable{"default_transaction_deferrable", "off", Rule::boolean},
    Variable{"default_table_access_method", "heap", Rule::fixed},
    Variable{"default_transaction_isolation", "read committed", Rule::isolation},
    Variable{"default_transaction_read_only", "off", Rule::boolean, true},
    Variable{"enable_seqscan", "on", Rule::boolean},
    Variable{"extra_float_digits", "1"},
    Variable{"idle_in_transaction_session_timeout", "0", Rule::duration},
    Variable{"in_hot_standby", "off", Rule::fixed, true},
    Variable{"integer_datetimes", "on", Rule::fixed, true},
    Variable{"IntervalStyle", "postgres", Rule::interval_style, true},
    Variable{"is_superuser", "off", Rule::fixed, true},
    Variable{"jit", "off", Rule::boolean},
    Variable{"lc_collate", "C", Rule::fixed},
    Variable{"lc_ctype", "C", Rule::fixed},
    Variable{"lc_messages", "C"},
    Variable{"lc_monetary", "C"},
    Variable{"lock_timeout", "0", Rule::duration},
    Variable{"max_identifier_length", "249", Rule::fixed},
    Variable{"max_index_keys", "32", Rule::fixed},
    Variable{"role", "none", Rule::fixed},
    Variable{"row_security", "on", Rule::boolean},
    Variable{"search_path", "\"$user\", public"},
    Variable{"server_encoding", "UTF8", Rule::fixed, true},
    Variable{"server_version", "15.0", Rule::fixed, true},
    Variable{"server_version_num", "150000", Rule::fixed},
    Variable{"session_authorization", "", Rule::fixed, true},
    Variable{"standard_conforming_strings", "on", Rule::fixed, true},
    Variable{"statement_timeout", "0", Rule::duration},
    Variable{"synchronous_commit", "on"},
    Variable{"TimeZone", "UTC", Rule::zone, true},
    Variable{"transaction_deferrable", "", Rule::boolean},  // these three begin as their default_ is
    Variable{"transaction_isolation", "", Rule::isolation},
    Variable{"transaction_read_only", "", Rule::boolean},
    Variable{"weir.allow_stale", "off", Rule::boolean},
    Variable{"weir.careful", "off", Rule::boolean},
    Variable{customer_variable, ""},
    Variable{"weir.require_current", "off", Rule::boolean},
    Variable{"weir.strict", "off", Rule::boolean},
    Variable{"weir.text_parameters", "off", Rule::boolean},
    Variable{"weir.uuid", "", Rule::boolean},  // it follows weir.strict until it is set
    Variable{"work_mem", "4MB"},
};

// These are about plans, memory, logs and what we do not have, so they change no answer. SHOW ALL leaves them out until
// they are set.
constexpr auto harmless_variables = std::to_array<Variable>({
    {"check_function_bodies", "on"},
    {"client_connection_check_interval", "0"},
    {"constraint_exclusion", "partition"},
    {"cpu_index_tuple_cost", "0.005"},
    {"cpu_operator_cost", "0.0025"},
    {"cpu_tuple_cost", "0.01"},
    {"cursor_tuple_fraction", "0.1"},
    {"deadlock_timeout", "1s"},
    {"default_statistics_target", "100"},
    {"default_tablespace", ""},
    {"default_text_search_config", "pg_catalog.simple"},
    {"default_with_oids", "off"},
    {"effective_cache_size", "4GB"},
    {"effective_io_concurrency", "1"},
    {"enable_bitmapscan", "on"},
    {"enable_hashagg", "on"},
    {"enable_hashjoin", "on"},
    {"enable_indexonlyscan", "on"},
    {"enable_indexscan", "on"},
    {"enable_material", "on"},
    {"enable_mergejoin", "on"},
    {"enable_nestloop", "on"},
    {"enable_partition_pruning", "on"},
    {"enable_sort", "on"},
    {"escape_string_warning", "on"},
    {"from_collapse_limit", "8"},
    {"geqo", "on"},
    {"idle_session_timeout", "0"},
    {"join_collapse_limit", "8"},
    {"lc_numeric", "C"},
    {"lc_time", "C"},
    {"log_duration", "off"},
    {"log_min_duration_statement", "-1"},
    {"log_min_error_statement", "error"},
    {"log_min_messages", "warning"},
    {"log_statement", "none"},
    {"maintenance_work_mem", "64MB"},
    {"max_parallel_workers", "8"},
    {"max_parallel_workers_per_gather", "2"},
    {"plan_cache_mode", "auto"},
    {"random_page_cost", "4"},
    {"seq_page_cost", "1"},
    {"ssl_renegotiation_limit", "0"},
    {"synchronize_seqscans", "on"},
    {"tcp_keepalives_count", "0"},
    {"tcp_keepalives_idle", "0"},
    {"tcp_keepalives_interval", "0"},
    {"tcp_user_timeout", "0"},
    {"temp_buffers", "8MB"},
    {"temp_file_limit", "-1"},
    {"temp_tablespaces", ""},
    {"xmlbinary", "base64"},
    {"xmloption", "content"},
});

const Variable* find_variable(std::string_view name) {
    const Variable* known = sql::find_named(known_variables, name, &Variable::name);
    return known != nullptr ? known : sql::find_named(harmless_variables, name, &Variable::name);
}

Problem unknown_variable(std::string_view name) {
    return {"42704", concat("unrecognized configuration parameter \"", name, '"')};
}

bool is_among(std::string_view word, std::initializer_list<std::string_view> words) {
    return std::ranges::find(words, word) != words.end();
}

std::optional<std::int64_t> duration_ms(std::string text) {
    std::erase(text, ' ');
    if (text.ends_with("min")) text.resize(text.size() - 2);
    return record::parse_duration_ms(is_digits(text) ? text + "ms" : text);
}

// As SHOW has it. nullopt: it is not allowed.
std::optional<std::string> settled_value(Rule rule, const std::string& value, const std::string& present) {
    std::string word = lower_ascii(value);
    switch (rule) {
        case Rule::any:
            return value;
        case Rule::fixed:
            if (same_text(word, present) || (word == "true" && present == "on")) return present;
            break;
        case Rule::boolean:
            if (is_among(word, {"on", "true", "yes", "1", "t"})) return "on";
            if (is_among(word, {"off", "false", "no", "0", "f"})) return "off";
            break;
        case Rule::encoding:
            std::erase_if(word, [](char c) { return c == '\'' || c == '-' || c == '_'; });
            if (word == "utf8" || word == "unicode") return "UTF8";
            if (word == "sqlascii") return "SQL_ASCII";  // which means that nothing is converted
            break;
        case Rule::date_style:
            std::erase(word, ' ');
            if (is_among(word, {"iso", "mdy", "iso,mdy", "iso,us"})) return "ISO, MDY";
            if (word == "iso,dmy" || word == "iso,ymd") return "ISO, " + upper_ascii(word.substr(4));
            break;
        case Rule::zone:
            if (TimeZone::parse(value)) return word == "utc" ? "UTC" : value;
            break;
        case Rule::duration:
            if (const auto ms = duration_ms(word); ms && *ms <= INT32_MAX) {
                const std::string text = *ms == 0 ? "0" : record::format_duration(*ms);
                return text.ends_with('m') ? text + "in" : text;
            }
            break;
        case Rule::interval_style:
            if (word == "postgres" || word == "iso_8601") return word;
            break;
        case Rule::isolation:
            if (is_among(word, {"read uncommitted", "read committed", "repeatable read", "serializable"})) return word;
    }
    return std::nullopt;
}

}  // namespace

Warnings unknown_setting_warnings(std::string_view name) {
    constexpr std::string_view prefix = "weir.";
    const std::string key = lower_ascii(name);
    if (!key.starts_with(prefix) || find_variable(key) != nullptr) return {};
    std::vector<std::string> ours;
    for (const Variable& known : known_variables)
        if (known.name.starts_with(prefix)) ours.emplace_back(known.name.substr(prefix.size()));
    const std::string meant = nearest(key.substr(prefix.size()), ours);
    return {{WarningCode::unknown_setting, concat(key, " is not a setting of Weirhouse, so it has no effect",
                                                  meant.empty() ? "" : concat("; did you mean ", prefix, meant, '?'))}};
}

Checked<> Variables::set(std::string_view name, const std::optional<std::string>& value, bool is_local) {
    const std::string key = lower_ascii(name);
    const Variable* known = find_variable(key);
    if (known == nullptr && key.find('.') == std::string::npos) return unknown_variable(name);
    // A backend that has lost its customer's id, or has misspelt the name, must not get the rows of all customers.
    if (known == nullptr && key.starts_with(customer_variable))
        return Problem{"42704", concat(unknown_variable(name).message, "; did you mean weir.customer?")};
    if (key == customer_variable && value)
        if (const auto scope = sql::StreamScope().for_customers({*value}); !scope)
            return Problem{"22023", concat("invalid value for weir.customer: ", scope.error().detail,
                                           ". To name none, run RESET weir.customer")};
    const std::string initial = initial_.contains(key) ? initial_.at(key) : std::string(known ? known->initial : "");
    const Rule rule = known != nullptr ? known->rule : Rule::any;
    const std::optional<std::string> settled = value ? settled_value(rule, *value, initial) : initial;
    if (!settled && rule == Rule::fixed)
        return Problem{"55P02", concat("parameter \"", key, "\" cannot be changed: it is always ", initial)};
    if (!settled)
        return Problem{"22023",
                       concat("invalid or unsupported value for parameter \"", key, "\": ", value.value_or(""))};
    if (bytes() + key.size() + settled->size() > variables_bytes_max)
        return Problem{"54000", "a session's parameters can take at most 16 KiB; run RESET ALL"};
    local_.erase(key);
    const bool is_of_transaction = known != nullptr && key.starts_with("transaction_");
    if (value || !is_of_transaction) (is_local || is_of_transaction ? local_ : session_)[key] = *settled;
    return {};
}

const std::string* Variables::find(std::string_view key) const {
    for (const Values* values : {&local_, &session_, &initial_})
        if (const auto found = values->find(key); found != values->end()) return &found->second;
    return nullptr;
}

std::string Variables::value(std::string_view name) const {
    const std::string key = lower_ascii(name);
    const std::string* found = find(key);
    if (key == "weir.uuid" && (found == nullptr || found->empty())) return value("weir.strict");
    if (found != nullptr) return *found;
    if (key.starts_with("transaction_")) return value("default_" + key);
    const Variable* known = find_variable(key);
    return std::string(known != nullptr ? known->initial : "");
}

Checked<Variables::Pair> Variables::show(std::string_view name) const {
    const Variable* known = find_variable(name);
    if (known == nullptr && find(lower_ascii(name)) == nullptr) return unknown_variable(name);
    return Pair(known != nullptr ? known->name : name, value(name));
}

std::vector<Variables::Pair> Variables::all() const {
    Values own;
    for (const Values* values : {&local_, &session_, &initial_})
        own.insert(values->begin(), values->end());
    for (const Variable& known : known_variables)
        own.erase(lower_ascii(known.name));
    std::vector<Pair> pairs(own.begin(), own.end());
    for (const Variable& known : known_variables)
        pairs.emplace_back(known.name, value(known.name));
    return pairs;
}

std::vector<Variables::Pair> Variables::reported() const {
    std::vector<Pair> pairs;
    for (const Variable& known : known_variables)
        if (known.is_reported) pairs.emplace_back(known.name, value(known.name));
    return pairs;
}

TimeZone Variables::zone() const {
    return TimeZone::parse(value("timezone")).value_or(TimeZone());
}

TextStyle Variables::text_style() const {
    return {zone(), value("intervalstyle") == "iso_8601"};
}

std::int64_t Variables::timeout_ms() const {
    return duration_ms(value("statement_timeout")).value_or(0);
}

std::string Variables::key_of_plans() const {
    std::string all;
    for (const Values* values : {&local_, &session_})
        for (const auto& [key, text] : *values)
            append_all(all, key, '\0', key == customer_variable ? std::string_view(text.empty() ? "" : "any") : text,
                       '\0');
    return all;
}

std::size_t Variables::bytes() const {
    std::size_t sum = 0;
    for (const Values* values : {&local_, &session_, &initial_})
        for (const auto& [key, text] : *values)
            sum += 100 + key.size() + text.size();
    return sum;
}

}  // namespace weir::postgres
