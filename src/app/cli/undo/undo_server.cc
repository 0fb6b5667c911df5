#include "cli/undo/undo_server.h"

#include "base/limits.h"
#include "base/number_text.h"
#include "cli/shell/sql_command.h"

#include <algorithm>
#include <set>
#include <utility>

namespace weir::cli {
namespace {

constexpr std::int64_t undo_patience_us = 120'000'000;  // with one request
constexpr std::int64_t undo_query_ms = 3'600'000;
constexpr const char* undo_type = "application/octet-stream";

bool may_pass(const Problem& problem) {
    constexpr int too_many_requests = 429, first_of_gateways = 502;
    return problem.status == 0 || problem.status == too_many_requests || problem.status >= first_of_gateways;
}

}  // namespace

Status UndoServer::pause(std::int64_t ms) const {
    if (!is_stopped(stop_fd_, ms)) return {};
    return Error{Errc::cancelled,
                 "the undo was interrupted: run it again, or add --cancel to remove what it has begun"};
}

Status UndoServer::repeat(const std::function<Client::Outcome()>& attempt) {
    const std::int64_t until_us = console_.clock->monotonic_us() + undo_patience_us;
    problem_.reset();
    for (std::int64_t pause_ms = 0;; pause_ms = std::clamp<std::int64_t>(2 * pause_ms, 50, 1000)) {
        TRY(pause(pause_ms));
        const Client::Outcome outcome = attempt();
        if (outcome.ok()) break;
        // A wrong address, or a format that is not raised yet, should not take minutes to show.
        if (!has_answered_ || !may_pass(outcome.problem) || outcome.problem.exit == Exit::disk ||
            console_.clock->monotonic_us() >= until_us) {
            problem_ = outcome.problem;
            return Error{Errc::conflict, outcome.problem.detail};
        }
        if (!outcome.answered && !client_.choice().address.others.empty()) client_.turn_to_next_server();
    }
    has_answered_ = true;
    return {};
}

Result<catalog::LiveShard> UndoServer::look(ShardId shard) {
    std::string bytes;
    TRY(repeat([&] {
        bytes.clear();
        return client_.post_streamed(concat("/v1/undo?shard=", shard.value), "", undo_type,
                                     [&](std::string_view piece) {
                                         bytes += piece;
                                         return true;
                                     });
    }));
    return catalog::LiveShard::decode(bytes);
}

Result<std::vector<catalog::LiveShard>> UndoServer::look_at_all(ShardId first) {
    std::vector<catalog::LiveShard> all;
    all.push_back(TRY(look(first)));
    std::set<ShardId> shards;
    TRY(select("SELECT shard FROM sys.shards WHERE state = 'ready'", [&shards](const std::vector<Cell>& row) {
        shards.emplace(leading_number<std::uint16_t>(row.at(0).text));
        return Status();
    }));
    for (const ShardId shard : shards)
        if (shard != first) all.push_back(TRY(look(shard)));
    return all;
}

Status UndoServer::send(ShardId shard, const apply::UndoStep& step) {
    const std::string bytes = step.encode();
    return repeat([&] {
        return client_.post_streamed(concat("/v1/undo?shard=", shard.value), bytes, undo_type,
                                     [](std::string_view) { return true; });
    });
}

Status UndoServer::select(const std::string& query, const std::function<Status(const std::vector<Cell>&)>& on_row) {
    const SqlOptions options{.timeout_ms = undo_query_ms, .requires_current = true};
    Status taken;
    const auto take = [&](std::string_view section) {
        const Result<RowSet> rows = parse_sql_answer(section);
        taken = rows ? pause() : rows.error();
        for (std::size_t i = 0; taken && i < rows.value().rows.size(); i++)
            taken = on_row(rows.value().rows[i]);
        return taken.has_value();
    };
    TRY(repeat([&] {
        AnswerSections sections(10'000, limits::mib);
        client_.set_read_timeout_ms(silence_max_ms(options));
        Client::Outcome outcome =
            client_.post_streamed("/v1/sql", sql_request(query, options), "application/json",
                                  [&](std::string_view piece) { return sections.feed(piece, take); });
        client_.set_read_timeout_ms(silence_max_ms({}));
        if (outcome.ok() && taken) take(sections.last());
        return outcome;
    }));
    return taken;
}

Result<std::int64_t> UndoServer::select_number(const std::string& query) {
    std::int64_t number = 0;
    TRY(select(query, [&number](const std::vector<Cell>& row) {
        number = leading_number<std::int64_t>(row.at(0).text);
        return Status();
    }));
    return number;
}

bool UndoServer::was_refused() const {
    return problem_ && !may_pass(*problem_) && problem_->exit != Exit::unauthorised;
}

Exit UndoServer::report_error(const Error& error) const {
    Problem problem = problem_ && problem_->detail == error.detail ? *problem_ : problem_of(error);
    if (error.code == Errc::corrupt) problem.exit = Exit::failed;  // the damage is the archive's
    if (error.code == Errc::cancelled) problem.exit = Exit::interrupted;
    return report(console_, problem);
}

}  // namespace weir::cli
