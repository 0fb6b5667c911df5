#include "sql/stream_scope.h"

#include "base/text.h"
#include "binder/tokens.h"
#include "sql/statement.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace weir::sql {
namespace {

// In entries(), the customers follow the patterns. Each customer begins with this character, which no pattern can.
constexpr char customer_mark = '=';

bool is_customer_entry(const std::string& entry) {
    return entry.starts_with(customer_mark);
}

bool is_stream_pattern(std::string pattern) {
    if (pattern.ends_with('*')) pattern.back() = 'x';  // one of the names that it matches
    return check_name(pattern).has_value();
}

bool matches_stream(std::string_view pattern, std::string_view name) {
    if (!pattern.ends_with('*')) return same_word(pattern, name);
    pattern.remove_suffix(1);
    return same_word(pattern, name.substr(0, pattern.size()));
}

// Whether a change that is recorded for a view, present or dropped, tells only of relations that the key sees.
bool may_show_change_of_view(std::string_view statement, bool is_visible, const StreamScope::Sees& sees) {
    const Token first = next_token(statement, 0);
    if (first.is_word("drop")) return true;
    if (!first.is_word("create")) return is_visible;
    // A record is cut at the last whole character within 4 KiB, and the rest may have named more sources.
    if (statement.size() >= 4096 - 3) return false;
    const Result<Statement> parsed = parse(statement);
    const auto* view = parsed ? std::get_if<CreateView>(&parsed.value()) : nullptr;
    if (view == nullptr) return false;
    const auto is_seen = [&sees](const Join& join) { return join.kind == Join::Kind::each || sees(join.name); };
    return sees(view->stream) && std::ranges::all_of(view->joins, is_seen);
}

}  // namespace

Result<StreamScope> StreamScope::of(std::vector<std::string> patterns) {
    if (patterns.empty())
        return Error{Errc::invalid_argument, "the list of streams is empty; leave it out to allow all streams"};
    if (patterns.size() > patterns_max)
        return make_error(Errc::invalid_argument, "the list of streams has more than ", patterns_max,
                          " entries; use a common prefix, such as shop_*");
    for (std::size_t i = 0; i < patterns.size(); ++i) {
        if (is_stream_pattern(patterns[i])) continue;
        return make_error(Errc::invalid_argument, "entry ", i + 1,
                          " of the list of streams is neither a stream's name nor a prefix "
                          "followed by *, such as shop_*");
    }
    StreamScope scope;
    scope.patterns_ = std::make_shared<const std::vector<std::string>>(std::move(patterns));
    return scope;
}

bool StreamScope::has(std::string_view stream) const {
    const auto matches = [stream](const std::string& pattern) { return matches_stream(pattern, stream); };
    return patterns().empty() || std::ranges::any_of(patterns(), matches);
}

std::optional<std::string> StreamScope::shown_change(std::string_view stream, std::string_view object,
                                                     std::string_view statement, const Sees& sees) const {
    if (!is_limited()) return std::string(statement);
    if (object == stream && statement.starts_with("-- the new fields")) return std::nullopt;  // names a flow that joins
    const bool is_visible = object == stream || sees(object);  // otherwise it was dropped, or joins something hidden
    if (!is_visible && !has(object)) return std::nullopt;
    if (object != stream && !may_show_change_of_view(statement, is_visible, sees)) return std::nullopt;
    const bool is_delete = next_token(statement, 0).is_word("delete");
    std::string shown;
    std::size_t copied = 0;
    for (Token token = next_token(statement, 0); token.kind != TokenKind::end;) {
        const Token next = next_token(statement, token.end()), third = next_token(statement, next.end());
        const bool reads_more = token.is_word("select") || (token.is_word("in") && next.is_name());
        if (is_delete && reads_more) return std::nullopt;
        if (object == stream && token.is_word("join")) {
            // An earlier definition of a visible flow may have joined something else.
            const bool is_table = next.is_name() && !next.is_word("lateral") && !third.is("(");
            if (is_table && !sees(token_value(next))) return std::nullopt;
        }
        if (token.is_word("shard") && next.is_word("of") && third.is_name() && !sees(token_value(third))) {
            shown += statement.substr(copied, token.position - copied);
            copied = third.end();
            token = next_token(statement, copied);
        } else {
            token = next;
        }
    }
    return shown.append(statement.substr(copied));
}

std::span<const std::string> StreamScope::patterns() const {
    if (!is_limited()) return {};
    return {patterns_->begin(), std::ranges::find_if(*patterns_, is_customer_entry)};
}

std::string StreamScope::text(std::string_view separator) const {
    return join_with(std::vector(patterns().begin(), patterns().end()), separator);
}

Result<StreamScope> StreamScope::for_customers(std::vector<std::string> customers) const {
    std::ranges::sort(customers);
    customers.erase(std::unique(customers.begin(), customers.end()), customers.end());
    if (customers.empty() || customers.size() > customers_max)
        return make_error(Errc::invalid_argument, "the list of customers must have 1 to ", customers_max, " entries");
    std::vector<std::string> all(patterns().begin(), patterns().end());
    for (const std::string& customer : customers) {
        if (customer.empty() || customer.size() > customer_bytes_max)
            return make_error(Errc::invalid_argument, "a customer must have 1 to ", customer_bytes_max, " bytes");
        all.push_back(customer_mark + customer);
    }
    StreamScope scope = *this;
    scope.patterns_ = std::make_shared<const std::vector<std::string>>(std::move(all));
    return scope;
}

StreamScope StreamScope::without_customers() const {
    if (!has_customers()) return *this;
    StreamScope scope;
    scope.denies_by_default_ = denies_by_default_;
    if (!patterns().empty())
        scope.patterns_ = std::make_shared<const std::vector<std::string>>(patterns().begin(), patterns().end());
    return scope;
}

StreamScope StreamScope::for_no_customer() const {
    StreamScope scope = *this;
    scope.denies_by_default_ = true;
    return scope;
}

StreamScope StreamScope::for_all_customers() const {
    StreamScope scope = *this;
    scope.denies_by_default_ = false;
    return scope;
}

bool StreamScope::has_customers() const {
    return is_limited() && is_customer_entry(patterns_->back());
}

std::vector<std::string> StreamScope::customers() const {
    std::vector<std::string> all;
    for (std::size_t i = patterns().size(); is_limited() && i < patterns_->size(); ++i)
        all.push_back((*patterns_)[i].substr(1));
    return all;
}

std::vector<std::string> StreamScope::entries() const {
    return is_limited() ? *patterns_ : std::vector<std::string>();
}

Result<StreamScope> StreamScope::of_entries(std::vector<std::string> entries) {
    std::vector<std::string> customers;
    for (; !entries.empty() && is_customer_entry(entries.back()); entries.pop_back())
        customers.push_back(entries.back().substr(1));
    StreamScope scope = entries.empty() ? StreamScope() : TRY(of(std::move(entries)));
    if (customers.empty()) return scope;
    return scope.for_customers(std::move(customers));
}

bool StreamScope::operator==(const StreamScope& other) const {
    return entries() == other.entries();
}

}  // namespace weir::sql
