#include "http/live/token_tails.h"

#include "base/check.h"
#include "definitions/customer_access.h"
#include "definitions/table_key.h"
#include "os/hmac.h"
#include "stream/row_key.h"

#include <algorithm>
#include <deque>
#include <vector>

namespace weir::http {
namespace {

constexpr std::size_t shown_key_bytes = 16;

Result<query::CustomerFilter> filter_of_key(const record::Stream& view, const std::string& column,
                                            const sql::StreamScope& scope) {
    const int c = view.schema.column(column);
    const auto part = std::ranges::find(view.primary_key, c);
    if (c < 0 || part == view.primary_key.end())
        return make_error(Errc::forbidden, "the key of ", view.name, " lacks ", column,
                          ", so a deleted row would not tell whose it was. Follow a materialized view that has ",
                          column, " in its GROUP BY, or a table that has it in its PRIMARY KEY");
    // A window's start is the key's first part, but is not among its values.
    const auto place = part - view.primary_key.begin() - (view.view && view.view->has_windows ? 1 : 0);
    const std::optional<query::CustomerFilter> filter = query::CustomerFilter::of(
        static_cast<std::size_t>(place), view.schema.columns[static_cast<std::size_t>(c)], scope.customers());
    if (!filter) return make_error(Errc::forbidden, view.name, " has no column that names the customer");
    return *filter;
}

}  // namespace

Result<FollowedRows> FollowedRows::of(const std::shared_ptr<const catalog::CatalogSnapshot>& all, Topic topic,
                                      std::string_view named, const sql::StreamScope& scope, std::string_view secret) {
    CHECK(scope.has_customers());
    CHECK(topic != Topic::metrics);
    const auto visible = catalog::within(all, scope);
    const std::string name = visible->declared_name(named);
    const apply::ViewPtr view = visible->view(name);
    const record::StreamPtr relation = visible->source(name);
    if (relation == nullptr || (topic == Topic::view && view == nullptr))
        return make_error(Errc::not_found, "there is no stream, table or materialized view ", name);
    if (topic == Topic::stream && view != nullptr)
        return make_error(Errc::forbidden, "the changes of ", name, " are closed to customers. Follow its rows");
    const std::optional<apply::CustomerAccess> access =
        apply::CustomerAccess::find(*all->objects, view != nullptr ? view->id : relation->id);
    if (!access || !access->is_open())
        return make_error(Errc::forbidden, name, " is closed to customers: ",
                          access ? access->why : "it, or what it reads, needs the clause PER CUSTOMER (column)");
    FollowedRows rows;
    rows.scope_ = scope;
    if (!relation->view) rows.table_ = relation;
    if (access->kind == apply::CustomerAccess::Kind::per_customer) rows.column_ = access->column;
    if (topic == Topic::view && !rows.column_.empty())
        rows.of_key_ = TRY(filter_of_key(*relation, rows.column_, scope));
    // Senders choose parts of keys. With the secret itself, they could have a grant signed.
    const os::Digest derived = os::hmac_sha256(secret, "keys of rows");
    rows.secret_.assign(derived.begin(), derived.end());
    return rows;
}

bool FollowedRows::owns(std::string_view key) const {
    if (!of_key_) return true;
    std::vector<store::Value> values;
    std::deque<std::string> table_texts;
    std::vector<std::string> view_texts;
    const bool is_key = table_ != nullptr ? apply::table_key_values(*table_, key, values, table_texts)
                                          : stream::row_key_values(key, values, view_texts);
    return is_key && of_key_->column < values.size() && of_key_->keeps(values[of_key_->column]);
}

std::string FollowedRows::shown_key(std::string_view key) const {
    const os::Digest digest = os::hmac_sha256(secret_, key);
    return {digest.begin(), digest.begin() + shown_key_bytes};
}

Error not_followable(std::string_view name) {
    return make_error(Errc::forbidden, name, " is not open to this token. Whoever makes a new token for it learns why");
}

}  // namespace weir::http
