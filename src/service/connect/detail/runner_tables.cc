// What a runner does for the process of PostgreSQL sources, which has several tables.
#include "connect/detail/change_keys.h"
#include "connect/detail/mirrors.h"
#include "connect/detail/runner.h"
#include "connect/detail/source_readers.h"
#include "intake/lines.h"
#include "planner/protection.h"

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

namespace weir::connect {
namespace {

// The answer about a mirror: why it was refused, and whether that may pass.
Message refusal_of(const Error& why) {
    return {Message::Kind::answer, {why.detail, is_lasting(why.code) ? "" : "passing"}};
}

}  // namespace

Result<Message> Runner::answer_about_tables(Message& question) {
    if (question.kind == Message::Kind::store_tables) return store_tables(question);
    Message reply;
    if (question.kind == Message::Kind::copying) {
        is_copying_stream_ = !question.text(0).empty();
        return reply;
    }
    if (question.kind == Message::Kind::read_columns) {
        reply.texts = columns_read_by_flows(*parts_.catalog.snapshot(), question.text(0));
        return reply;
    }
    if (question.kind == Message::Kind::may_empty) {
        const Status may = apply::check_may_lose(*parts_.catalog.snapshot(), question.text(0), question.text(1));
        reply.texts = {may ? "" : may.error().detail};
        return reply;
    }
    if (question.kind == Message::Kind::any_reader || question.kind == Message::Kind::keeps_member) {
        const auto present = parts_.catalog.snapshot();
        const record::StreamPtr filled = present->stream(question.text(0));
        if (filled == nullptr) return Error{Errc::recovering, question.text(0) + " was dropped"};
        if (question.kind == Message::Kind::any_reader)
            reply.texts = {any_reader_of(*present, *filled)};
        else if (keeps_member(*present, *filled, question.text(1)))
            reply.texts = {"yes"};
        return reply;
    }
    if (question.kind == Message::Kind::alter_mirror) {
        sql::AlterStream::Migration migration{.is_dry_run = !question.text(1).empty()};
        for (std::size_t at = 2; at < question.texts.size(); at++)
            migration.key.push_back(question.texts[at]);
        const Status changed = alter_mirror(parts_, question.text(0), std::move(migration));
        if (!changed) return refusal_of(changed.error());
        TRY(settle());
        return reply;
    }
    const auto source = std::ranges::find(definitions_, question.text(0), &Definition::id);
    if (source == definitions_.end()) return Error{Errc::io, "the process has named a source that it does not run"};
    if (question.kind == Message::Kind::tables) {
        for (const SourceTable& table : tables_of(*parts_.catalog.snapshot()->objects, *source))
            reply.texts.push_back(encode_source_table(table));
        return reply;
    }
    const Result<ObjectId> id = open_later_mirror(
        parts_, *source, {.target = question.text(3), .relation = question.text(1), .columns = question.text(2)});
    if (!id) return refusal_of(id.error());
    TRY(settle());
    reply.texts = {"", "", std::to_string(id.value().packed())};
    return reply;
}

// A stream that refuses a whole batch would do so again, and hold up the slot's other sources. Returns how the run
// ends.
Error Runner::stop_sources_into(const record::Stream& stream, const Error& refusal) {
    if (refusal.code != Errc::invalid_argument && refusal.code != Errc::too_large) return refusal;
    const auto objects = parts_.catalog.snapshot()->objects;
    for (const Definition& source : definitions_)
        if (fills_relation(*objects, source, stream.id)) record_failure(source, {Errc::unsupported, refusal.detail});
    return {Errc::recovering, refusal.detail};
}

Result<Message> Runner::store_tables(Message& question) {
    constexpr std::size_t part_texts = 3, batch_texts = 4;
    const std::span<std::string> texts = std::span(question.texts).subspan(1);
    const std::size_t parts_end = std::min(static_cast<std::size_t>(question.number(0)), texts.size());
    const intake::Parts intake{parts_.catalog, parts_.metrics, parts_.clock};
    Message reply;
    std::vector<replica::IngestRequest> requests;
    for (std::size_t at = parts_end; at + batch_texts <= texts.size(); at += batch_texts) {
        const record::StreamPtr stream = parts_.catalog.snapshot()->stream(texts[at]);
        if (stream == nullptr || std::to_string(stream->id.packed()) != texts[at + 1])
            return Error{Errc::recovering, texts[at] + " was dropped"};
        auto decoded = intake::decode_lines(intake, stream, std::move(texts[at + 2]));
        if (!decoded) return stop_sources_into(*stream, decoded.error());
        auto request = std::move(decoded).value();
        reply.texts.push_back(std::to_string(request ? request->events->rejected.size() : 0));
        if (!request) continue;
        set_change_keys(*request, texts[at + 3], definition_.shares_slot);
        requests.push_back(std::move(*request));
    }
    std::stable_partition(requests.begin(), requests.end(),
                          [](const auto& one) { return !one.stream->schema.dedup_key.empty(); });
    std::vector<std::string> sections;
    for (std::size_t at = 0; at + part_texts <= parts_end; at += part_texts) {
        if (texts[at + 1] == progress_part) note_progress(texts[at], texts[at + 2]);
        sections.push_back(next_section(texts[at], texts[at + 1], std::move(texts[at + 2])));
    }
    if (requests.empty()) {
        TRY(commit_all(std::move(sections)));
        return reply;
    }
    replica::IngestRequest first = std::move(requests.front());
    requests.erase(requests.begin());
    TRY(submit(std::move(first), {run_, std::move(sections), std::move(requests)}));
    return reply;
}

}  // namespace weir::connect
