// Statements of /v1/sql and saved queries that the loop answers itself: pages of views (query/short_reads.h). Others
// must not suffer from them, neither events nor other sockets: they have half of the loop's time at most, and one that
// turned out to be none costs as much as fifty. When that is used up, workers read pages too.
//
// Owner: the loop.
#pragma once

#include "http/detail/call.h"
#include "http/detail/result_writer.h"
#include "http/detail/sql_request.h"
#include "query/short_reads.h"

#include <cstdint>
#include <optional>

namespace weir::http {

class ShortSql {
  public:
    explicit ShortSql(ServerParts parts) : parts_(parts) {}
    // Nothing: the call is for the workers.
    std::optional<Answer> answer(const Call& call);
    std::optional<Answer> answer(const Call& call, const BoundQuery& query);

  private:
    static constexpr std::int64_t credit_us_max = 20'000;
    bool has_credit(const Call& call);
    std::optional<Answer> charge(const Call& call, Result<Answer> answer);
    // Errors of these three: unsupported, if it was no page or could not be read now.
    Result<Answer> read(const Call& call);
    Result<Answer> read(const Call& call, const BoundQuery& query);
    Result<query::QuerySummary> read_page(const Call& call, SqlRequest request, TextSink& sink);

    ServerParts parts_;
    std::int64_t credit_us_ = credit_us_max;
    std::int64_t earned_until_us_ = 0;  // monotonic
};

}  // namespace weir::http
