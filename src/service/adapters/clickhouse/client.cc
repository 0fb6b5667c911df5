#include "adapters/clickhouse/client.h"

#include "base/encodings.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/utf8.h"
#include "base/varint.h"
#include "base/wire.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::adapters {
namespace {

constexpr int long_statement_s_max = 600;
constexpr std::size_t texts_bytes_max = 16 * limits::mib, exception_bytes_max = 600;

// The codes of ClickHouse's ErrorCodes.cpp. These say that a value cannot be parsed or converted, or breaks a CHECK.
constexpr std::array bad_value_codes{6,   25,  26,  27,  38,  41,  69,  72,  117, 130, 131, 153,
                                     190, 349, 376, 395, 407, 467, 469, 632, 675, 676, 691};
// These errors are temporary: an excess of queries or parts, a timeout, a lack of memory, or a failure of Keeper.
constexpr std::array passing_codes{159, 202, 209, 210, 225, 241, 242, 252, 319, 999};

// An asynchronous or a queued insert is answered before it is stored. The limit on partitions is lifted, because a
// backlog can span any number of them, and a split batch would get other deduplication tokens.
constexpr const char* insert_settings =
    "&async_insert=0&insert_distributed_sync=1&insert_deduplicate=1&input_format_null_as_default=1"
    "&max_partitions_per_insert_block=0"
    "&deduplicate_blocks_in_dependent_materialized_views=1&wait_end_of_query=1&insert_deduplication_token=";

std::string with_backslashes(std::string_view text, char quote) {
    std::string out(1, quote);
    for (const char c : text) {
        if (c == quote || c == '\\') out += '\\';
        out += c;
    }
    return out + quote;
}

int exception_code(const connection::HttpResponse& response) {  // 0: the answer is not ClickHouse's
    const auto header = response.headers.find("x-clickhouse-exception-code");
    return header == response.headers.end() ? 0 : leading_number<int>(header->second);
}

Error clickhouse_failure(const connection::HttpResponse& response) {
    const int code = exception_code(response);
    std::string_view text = cut_utf8(response.body, exception_bytes_max);
    text = text.substr(0, text.find_last_not_of(" \r\n") + 1);
    if (code == 0) {
        return make_error(response.status == 413 ? Errc::too_large : Errc::io, "ClickHouse's address answered ",
                          response.status, ": ", text);
    }
    if (std::ranges::count(bad_value_codes, code) == 0) return make_error(Errc::io, "ClickHouse: ", text);
    // The table may have stored the rows by then, and smaller batches would store them again. No code tells this apart.
    if (response.body.find("while pushing to view") != std::string::npos)
        return make_error(Errc::io, "a materialized view of the table refuses rows; correct it. ClickHouse: ", text);
    // The same holds for the other shards of a Distributed table.
    if (response.body.find("Insertion status:") != std::string::npos)
        return make_error(Errc::io, "a shard of the table refuses rows; correct its table. ClickHouse: ", text);
    return make_error(Errc::invalid_argument, "ClickHouse: ", text);
}

// ClickHouse answers most exceptions with 500, so only the code says whether another attempt can help.
Error explain_for_retry(const connection::HttpResponse& response) {
    Error failure = clickhouse_failure(response);
    if (const int code = exception_code(response); code != 0)
        failure.code = std::ranges::count(passing_codes, code) > 0 ? Errc::overloaded : Errc::already_exists;
    return failure;
}

Status without_refusal(const Status& outcome) {
    return outcome ? Status() : Error{Errc::io, outcome.error().detail};
}

}  // namespace

std::string clickhouse_name(std::string_view name) {
    return with_backslashes(name, '`');
}

std::string clickhouse_text(std::string_view text) {
    return with_backslashes(text, '\'');
}

ClickHouseClient::ClickHouseClient(const connection::Connection& connection, const connection::OnRetry& on_retry)
    : connection_(connection),
      database_(connection.parts.path.size() > 1 ? percent_decoded(connection.parts.path.substr(1)) : "default"),
      client_(clickhouse_origin(connection.parts), connection.ca_file,
              {.uses_proxy = connection.uses_environment, .on_retry = on_retry, .outbound = connection.outbound}),
      long_client_(clickhouse_origin(connection.parts), connection.ca_file,
                   {.uses_proxy = connection.uses_environment,
                    .on_retry = on_retry,
                    .transfer_s = long_statement_s_max,
                    .outbound = connection.outbound}) {}

Status ClickHouseClient::send(connection::HttpClient& client, connection::HttpRequest request,
                              const std::string& settings) {
    const std::string user = connection_.parts.user.empty() ? "default" : connection_.parts.user;
    request.method = "POST";
    request.target = concat("/?database=", percent_encoded(database_), "&select_sequential_consistency=1", settings);
    request.headers = {{"Authorization", "Basic " + to_base64(concat(user, ':', connection_.secret))},
                       {"Content-Type", "application/octet-stream"}};
    request.explain = explain_for_retry;
    const connection::HttpResponse response = TRY(client.send(std::move(request)));
    if (!response.is_success() || exception_code(response) != 0) return clickhouse_failure(response);
    if (response.headers.contains("x-clickhouse-query-id")) return {};
    return make_error(Errc::io, connection_.address(),
                      " does not answer as ClickHouse's HTTP interface does. Sinks need version 22.2 or later");
}

Result<std::vector<std::string>> ClickHouseClient::texts(const std::string& query) {
    std::string body;
    connection::HttpRequest request{"", "", {}, query + " FORMAT RowBinary"};
    request.on_body = [&body](std::string_view bytes) {
        body += bytes;
        return body.size() <= texts_bytes_max ? Status() : Error{Errc::io, "ClickHouse's answer is too large"};
    };
    request.on_attempt = [&body](const connection::HttpHeaders&) {
        body.clear();
        return Status();
    };
    TRY(without_refusal(send(client_, std::move(request), "&wait_end_of_query=1")));
    std::vector<std::string> cells;
    WireReader in(body);
    while (!in.at_end())
        cells.emplace_back(in.take(read_varint(in)));
    if (!in.ok()) return Error{Errc::io, "ClickHouse's answer is incomplete"};
    return cells;
}

Status ClickHouseClient::run_long(std::string statement, std::function<Status(std::string_view)> on_bytes) {
    const char* const settings = on_bytes ? "" : "&wait_end_of_query=1";
    return without_refusal(send(long_client_, {"", "", {}, std::move(statement), std::move(on_bytes)}, settings));
}

Status ClickHouseClient::insert(std::string body, const std::string& token) {
    return send(client_, {"", "", {}, std::move(body)}, insert_settings + percent_encoded(token));
}

}  // namespace weir::adapters
