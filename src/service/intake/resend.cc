#include "intake/resend.h"

#include "base/encodings.h"
#include "base/json.h"
#include "definitions/resent.h"
#include "intake/detail/decoder.h"
#include "record/batch.h"
#include "record/fingerprint.h"
#include "replica/dry_run.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <set>
#include <utility>

namespace weir::intake {
namespace {

constexpr std::chrono::seconds resend_patience{30};

// Returns a batch of one record without a time.
std::string record_of(const Letter& letter) {
    Json sent = Json::parse(letter.headers, nullptr, false);
    if (!sent.is_array()) sent = Json::array();
    std::vector<std::string> values(sent.size());
    std::vector<record::Header> headers;
    for (const Json& one : sent) {
        std::string& value = values[headers.size()];
        if (one[1].is_string()) value = one[1].get<std::string>();
        if (one.size() > 2) value = bytes_of_base64(value).value_or("");
        headers.push_back({one[0].get_ref<const std::string&>(), one[1].is_string() ? value : std::string_view()});
    }
    record::BatchBuilder batch;
    batch.add(-1, letter.key, letter.event, headers);
    return std::string(batch.finish(0, 0));
}

// The request for a letter. Nothing: the letter is invalid, and says why.
Result<std::optional<replica::IngestRequest>> request_for(Decoder& decoder, const record::StreamPtr& stream,
                                                          Letter& letter, bool is_dry_run) {
    Work work;
    work.plan.stream = stream->name;
    work.plan.dry_run = is_dry_run;
    work.shape = letter.is_cloud_event ? record::BodyShape::cloudevents : record::BodyShape::json;
    const bool is_record = letter.key || letter.headers.starts_with("[[");
    if (is_record) {
        const auto hash = static_cast<PartitionNo>(letter.key ? record::murmur2(*letter.key) & 0x7fffffff : 0);
        work.plan.partition = hash % stream->schema.partitions;
        work.is_copied = true;
    }
    work.body = is_record ? record_of(letter) : std::move(letter.event);
    work.body.reserve(work.body.size() + record::JsonDecoder::padding_bytes);
    decoder.with_stream(work, stream);
    if (is_record && !work.outcome.status && work.outcome.status.error().code == Errc::invalid_argument) {
        letter.reason = record::Reject::not_an_object;
        letter.message = work.outcome.status.error().detail;
        return std::optional<replica::IngestRequest>();
    }
    if (!work.outcome.status && work.outcome.status.error().code != Errc::too_large) return work.outcome.status.error();
    if (!work.request) {
        letter.reason = work.outcome.status ? record::Reject::not_an_object : record::Reject::too_large;
        letter.message = work.outcome.status ? "it holds no event, or is too large to read" : "it is too large";
    } else if (const auto& rejected = work.request->events->rejected; !rejected.empty()) {
        letter.reason = rejected.front().reason;
        letter.message = rejected.front().message;
        work.request.reset();
    } else if (!is_dry_run) {
        work.request->key = std::make_unique<replica::RequestKey>();
        work.request->key->id = apply::resend_key({stream->id, letter.id});
        work.request->key->answer = [](const replica::IngestOutcome&) { return std::string("resent"); };
    } else if (is_record) {
        work.request->dry_run = replica::make_dry_run(*work.request->events, !stream->schema.dedup_key.empty());
    }
    return std::move(work.request);
}

void note_outcome(const replica::IngestOutcome& outcome, Letter& letter) {
    if (outcome.in_progress || outcome.answered_at >= 0) {
        letter.outcome = Letter::Outcome::already_resent;
    } else if (outcome.accepted > 0) {
        letter.outcome = Letter::Outcome::stored;
        if (!outcome.partitions.empty())
            letter.place = Letter::Place{outcome.partitions[0].partition, outcome.partitions[0].base_offset};
    } else {
        letter.outcome = Letter::Outcome::duplicate;
        if (!outcome.duplicate_of.empty())
            letter.place = Letter::Place{outcome.duplicate_of[0].partition, outcome.duplicate_of[0].offset};
    }
}

}  // namespace

Result<LogIndex> resend(const Parts& parts, const record::StreamPtr& stream, std::vector<Letter>& letters,
                        bool is_dry_run) {
    if (stream->is_derived) {
        return make_error(
            Errc::conflict, stream->name,
            " is defined by a SELECT, so its dead letters cannot be sent to it. "
            "Correct the SELECT with CREATE OR REPLACE ... REBUILD. Or delete those events from the stream that it "
            "reads with DELETE ... REBUILD, and send them there again; sys.omissions lists them");
    }
    shard::Handle& shard = parts.catalog.shard_of(*stream);
    Decoder decoder(Options{}, parts, SIZE_MAX);
    std::vector<std::pair<Letter*, std::future<replica::IngestOutcome>>> sent;
    std::set<record::Fingerprint> tried;  // a dry run leaves no trace, so admission cannot see these duplicates
    for (Letter& letter : letters) {
        auto request = TRY(request_for(decoder, stream, letter, is_dry_run));
        if (!request) continue;
        const auto& ids = request->events->fingerprint;
        if (is_dry_run && ids.size() == 1 && ids[0].has_key() && !tried.insert(ids[0]).second) {
            letter.outcome = Letter::Outcome::duplicate;
            continue;
        }
        const auto promise = std::make_shared<std::promise<replica::IngestOutcome>>();
        sent.emplace_back(&letter, promise->get_future());
        request->done = [promise](replica::IngestOutcome&& outcome) { promise->set_value(std::move(outcome)); };
        if (!shard.submit(std::move(*request)))
            return Error{Errc::overloaded, "the ingest queue is full; try again later"};
    }
    LogIndex index = shard.visible();
    for (auto& [letter, future] : sent) {
        if (future.wait_for(resend_patience) != std::future_status::ready)
            return Error{Errc::timed_out, "the events were not committed within 30 s; it is safe to try again"};
        const replica::IngestOutcome outcome = future.get();
        if (!outcome.status && outcome.status.error().code == Errc::not_leader)
            return make_error(Errc::not_leader, outcome.status.error().detail,
                              ". Only the leader can resend a dead letter with a key or headers");
        TRY(outcome.status);
        note_outcome(outcome, *letter);
        index = std::max(index, outcome.applied_index);
    }
    return index;
}

}  // namespace weir::intake
