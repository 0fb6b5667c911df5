// A stored query with named parameters, from the URL that asks for it to its answer. It is a saved query, or a tile or
// the choices of a dashboard. Pure functions unless noted; any thread.
#pragma once

#include "auth/token.h"
#include "definitions/catalog_kind.h"
#include "definitions/saved_query.h"
#include "definitions/stored_sql.h"
#include "http/detail/call.h"
#include "http/detail/result_writer.h"
#include "os/digest.h"
#include "statement/execute.h"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::http {

struct Endpoint {
    std::string sql;                                   // with ?1, ?2, ...
    std::vector<apply::DeclaredParameter> parameters;  // in that order. Those that are not declared are TEXT
    std::string page_table = {};                       // set if the query can only be a page (query/short_reads.h)
    // A query that takes the same values as `sql`, and returns the text of the first CHECK that fails, or NULL.
    std::string checks_sql = {};
    std::int64_t max_age_ms = 0, timeout_ms = limits::sql_timeout_ms_default;
    os::Digest digest{};         // that the tokens of a saved query carry
    std::string binding = {};    // as in a statement::Request
    bool has_timeout = false;    // its definition has TIMEOUT
    std::string time_zone = {};  // of the PostgreSQL session that saved it, for callers that name none; empty: UTC

    bool uses(std::string_view name) const;
    // Errors of both: invalid_argument, if the SQL has a parameter without a name, or one that the URL needs itself.
    static Result<Endpoint> of(std::string_view text, const std::vector<apply::DeclaredParameter>& declared);
    static Result<Endpoint> of_saved(const apply::CatalogObject& query);
};

struct BoundQuery {
    std::shared_ptr<const Endpoint> endpoint;
    std::vector<query::OwnedValue> values = {};
    ResultFormat format = ResultFormat::rows;
    std::string time_zone = {};
    bool is_tile = false;  // see tiles.h. The page shows that its result was cut, and needs its columns' time buckets
    bool requires_current = false, allows_stale = false;
    std::int64_t timeout_ms = 0;  // instead of the endpoint's; 0: the caller has not asked
    std::int64_t rows_max = 0;    // the result is cut there; 0: it is whole, or it fails
    // The customers whose rows an API key previews. A token's customers are in its caller's scope instead.
    std::vector<std::string> customers = {};
};

// Takes each value from the token, or else from the URL, or else from its default. `grant` may be null.
// Errors, which name the parameter: invalid_argument; forbidden, if the URL has one that the token fixes.
Result<std::vector<query::OwnedValue>> bind_values(const Endpoint& endpoint, const Parameters& url,
                                                   const auth::Grant* grant);
// Returns a bit for each REAL or DECIMAL parameter that no token fixes. Such a value is an amount and does not identify
// a customer, so it is safe to compare it as a number: 9.9 equals "9.90". A tile's variables have no types, so each of
// them counts as an amount, as it does for the tile's owner.
std::uint64_t amount_parameters(const BoundQuery& query, const auth::Grant* grant);
// Returns values for a query that is only described: the defaults, and else NULL.
std::vector<query::OwnedValue> default_values(const Endpoint& endpoint);
// As bind_values(), for a call of /v1/queries/{query}/rows, which also has `format`, `require_current` and
// `allow_stale`.
// Errors: also as check_target().
Result<BoundQuery> bind_call(std::shared_ptr<const Endpoint> endpoint, const Call& call, Parameters url);

apply::StoredSql stored_sql_of(const apply::CatalogObject& object, bool is_dashboard);

// Whether the token opens this, as it is now. Errors: forbidden; unauthorised, if it has changed since.
Status check_target(const auth::Grant& grant, bool is_dashboard, std::string_view name, const os::Digest& digest);
Error target_changed();  // unauthorised

// Block. Errors: not_found, also if the caller's key may not read all that the query names; those of check_ready().
Result<std::shared_ptr<const apply::CatalogObject>> find_saved(const RouteContext& context, const Call& call,
                                                               bool is_dashboard, const std::string& name);
// Blocks. An error is an answer too. A token's holder gets only sentences that do not depend on the SQL.
// Only a call outside of SharedRuns has its rows streamed to `reply`.
Answer run_bound(const RouteContext& context, const Call& call, const BoundQuery& query, Reply& reply);

using TextRows = std::vector<std::vector<std::string>>;
// Blocks. Runs a small statement for the call, without waiting for earlier writes. Returns the text of its values.
// Errors: those of statement::execute().
Result<TextRows> read_texts(const RouteContext& context, const Call& call, const auth::Caller& caller,
                            statement::Request request);
// Blocks. Compiles the query for `caller` without running it. Errors: those of statement::execute().
Result<Warnings> doubts_of_text(const RouteContext& context, const Call& call, const auth::Caller& caller,
                                const Endpoint& endpoint);

// `text` has the columns and the rows. Equal results get equal bytes, so the answer has no index and no time.
Answer rows_answer(ResultFormat format, std::string text, const ResultEnd& end);

struct TaggedAnswer {
    Answer answer;
    std::string etag;  // with its quotes; "": the answer is an error
};
TaggedAnswer tagged(Answer answer);

Json dashboard_list(const apply::CatalogObject& dashboard, std::size_t member);  // its tiles or its variables

struct HoldersQuery {
    std::string part;  // prefix for error messages: "tile \"Views\": ". Empty for a saved query
    Endpoint endpoint;
};
// Returns each query that a holder could run. Errors: invalid_argument.
Result<std::vector<HoldersQuery>> dashboard_queries(const auth::Grant& grant, const apply::CatalogObject& dashboard);
// Checks that the endpoint uses every parameter that `grant` fixes. Errors: invalid_argument.
Status check_endpoint_for(const auth::Grant& grant, const Endpoint& endpoint);

}  // namespace weir::http
