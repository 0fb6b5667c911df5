#include "statement/other_shards.h"

#include "base/message.h"
#include "binder/tokens.h"
#include "query/row_source.h"
#include "query/wire.h"
#include "statement/detail/run.h"
#include "statement/groups.h"
#include "statement/held_rows.h"
#include "statement/schemas.h"

#include <chrono>
#include <cstdint>
#include <utility>
#include <vector>

namespace weir::statement {
namespace {

constexpr std::chrono::seconds change_patience{40};  // longer than the catalog's own
// The flags of a caller. Version 0.9 sends 16 for something else, and ignores the bits that it does not know.
constexpr int only_reads_bit = 1, careful_bit = 2, careless_bit = 4, per_customer_bit = 8, no_customer_bit = 32;

class NoRows final : public query::ResultSink {
  public:
    bool columns(const std::vector<query::QueryColumn>&) override { return false; }
    bool row(const std::vector<store::Value>&) override { return false; }
};

Result<std::string> answer_change(const Context& context, std::string_view bytes) {
    WireReader in(bytes);
    const auth::Caller caller = TRY(read_caller(in));
    Request request{.text = std::string(in.bytes())};
    if (!in.at_end()) request.owner = in.bytes();  // version 0.9 leaves out an empty one
    for (bool is_known = true; in.ok() && !in.at_end();) {
        const store::Value value = query::get_value(in, is_known);
        if (!is_known || !in.ok()) return malformed_call();
        request.parameters.push_back(query::own(value));
    }
    request.has_no_rows = true;
    request.worst_health = catalog::Health::behind;
    request.arrived_us = context.clock.monotonic_us();
    request.committed = context.catalog.home().committed();
    NoRows sink;
    const query::QuerySummary summary = TRY(execute(context, caller, request, sink).summary);
    std::string answer;
    MessageWriter out(answer);
    out(summary.rows, summary.applied_index);
    for (const Warning& warning : summary.warnings)
        out.bytes(sent_warning(warning));
    return answer;
}

}  // namespace

Error malformed_call() {
    return {Errc::corrupt, "a message between shards is malformed: upgrade all nodes to one version"};
}

void write_scope(WireWriter& out, const sql::StreamScope& scope) {
    const std::vector<std::string> entries = scope.entries();
    out.u32(static_cast<std::uint32_t>(entries.size()));
    for (const std::string& entry : entries)
        out.bytes(entry);
}

Result<sql::StreamScope> read_scope(WireReader& in) {
    std::vector<std::string> entries;
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); --left)
        entries.emplace_back(in.bytes());
    if (!in.ok()) return malformed_call();
    return sql::StreamScope::of_entries(std::move(entries));
}

void write_caller(WireWriter& out, const auth::Caller& caller) {
    out.bytes(caller.peer);
    out.bytes(caller.name);
    out.bytes(auth::role_name(caller.role));
    const int careful = !caller.careful ? 0 : *caller.careful ? careful_bit : careless_bit;
    out.u8(static_cast<std::uint8_t>((caller.only_reads ? only_reads_bit : 0) | careful |
                                     (caller.is_per_customer ? per_customer_bit : 0) |
                                     (caller.streams.is_for_no_customer() ? no_customer_bit : 0)));
    write_scope(out, caller.streams);
    write_scope(out, caller.groups);
}

Result<auth::Caller> read_caller(WireReader& in) {
    auth::Caller caller;
    caller.peer = in.bytes();
    caller.name = in.bytes();
    const auto role = auth::parse_role(in.bytes());
    if (!role) return malformed_call();
    caller.role = *role;
    const std::uint8_t bits = in.u8();
    caller.only_reads = (bits & only_reads_bit) != 0;
    caller.is_per_customer = (bits & per_customer_bit) != 0;
    if ((bits & (careful_bit | careless_bit)) != 0) caller.careful = (bits & careful_bit) != 0;
    caller.streams = TRY(read_scope(in));
    if ((bits & no_customer_bit) != 0) caller.streams = caller.streams.for_no_customer();
    caller.groups = TRY(read_scope(in));
    return caller;
}

Result<query::QuerySummary> change_on_node(cluster::Shards& shards, std::string_view node, const auth::Caller& caller,
                                           std::string_view text, std::string_view owner,
                                           const std::vector<query::OwnedValue>& parameters) {
    std::string bytes;
    WireWriter out(bytes);
    write_caller(out, caller);
    out.bytes(text);
    out.bytes(owner);
    for (const query::OwnedValue& value : parameters)
        query::put_value(out, query::borrow(value));
    const bool is_insert = sql::same_word(sql::first_word(text), "INSERT");
    const std::string answer =
        TRY(shards.ask(node, cluster::ShardCall::statement, bytes, is_insert ? insert_patience : change_patience));
    MessageReader in(answer);
    query::QuerySummary summary;
    in(summary.rows, summary.applied_index);
    while (in.goes_on())
        summary.warnings.push_back(received_warning(in.bytes()).value());
    return summary;
}

Result<query::QuerySummary> change_in_shard(cluster::Shards& shards, ShardId shard, const auth::Caller& caller,
                                            std::string_view text, std::string_view owner) {
    const Result<std::string> node = shards.node_of(shard);
    auto answer = node ? change_on_node(shards, node.value(), caller, text, owner) : node.error();
    if (answer) return answer;
    return answer.error().code == Errc::timed_out ? answer.error() : cluster::failed_in(shard, answer.error());
}

void serve_other_shards(const Context& context, cluster::CallThreads& threads) {
    using Answer = Result<std::string>(const Context&, std::string_view);
    const auto serve = [&](cluster::ShardCall kind, Answer* answer) {
        threads.serve(kind, [&context, answer](std::string_view bytes) { return answer(context, bytes); });
    };
    serve(cluster::ShardCall::statement, answer_change);
    serve(cluster::ShardCall::insert, answer_insert);
    serve(cluster::ShardCall::rows, answer_rows);
    serve(cluster::ShardCall::groups, answer_groups);
    serve(cluster::ShardCall::schemas, answer_schemas);
}

}  // namespace weir::statement
