// What a runner does for the process of a source that mirrors a Kafka cluster.
#include "base/limits.h"
#include "catalog/mirrored_topics.h"
#include "catalog/registry.h"
#include "connect/detail/runner.h"
#include "connect/detail/topic_mirrors.h"
#include "log/entry.h"
#include "record/json.h"
#include "record/registered_schemas.h"

#include <utility>
#include <vector>

namespace weir::connect {
namespace {

constexpr std::int64_t request_kept_ms = 30'000;  // by then, its caller has given up or crashed

Result<bool> has_undecoded_value(const record::Schema& schema, const record::BatchView& batch) {
    auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
    std::string json;
    for (record::Record one; TRY(records.next(one));)
        if (record::try_decoding(schema.registered.get(), one.value, json) != record::Decoding::fine) return true;
    return false;
}

}  // namespace

// Errors: unsupported (the schema's id or version already belongs to another schema here).
Result<std::string> Runner::answer(message::ImportSchema& question) {
    catalog::SentSchema sent{question.type, question.text,      {}, question.id, question.version,
                             true,          question.is_deleted};
    for (const message::SchemaReference& reference : question.references)
        sent.references.push_back({reference.name, reference.subject, reference.version});
    const sql::StreamScope everything;
    catalog::Registry registry(parts_.catalog, everything);
    const auto added = registry.add(question.subject, sent, "");
    if (added) return std::string();
    if (registry.code() == catalog::RegistryCode::none) return Error{Errc::io, added.error().detail};
    const std::string what = concat("version ", sent.version, " of subject ", question.subject,
                                    " cannot be imported: ", added.error().detail);
    if (registry.code() != catalog::RegistryCode::id_mismatch &&
        registry.code() != catalog::RegistryCode::not_permitted)
        return what;
    return make_error(
        Errc::unsupported, what,
        " here, so records would be misread. Mirror into a cluster whose registry has no schemas of its own");
}

// A default level that is set here stays, because it also applies to our own subjects.
Status Runner::answer(message::ImportLevel& question) {
    const std::string &subject = question.subject, &level = question.compatibility;
    const auto stored = TRY(apply::find_in(parts_.catalog.snapshot()->objects)({apply::subject_kind_name, subject}));
    const std::string present = apply::Subject::of(stored.get()).compatibility;
    if (present == level || (subject.empty() && !present.empty())) return {};
    const sql::StreamScope everything;
    return catalog::Registry(parts_.catalog, everything)
        .set(subject, catalog::RegistrySetting::compatibility, level.empty() ? std::nullopt : std::optional(level));
}

Result<std::string> Runner::answer(message::ListTopics& /*question*/) {
    return encode_topics(topics_of(*parts_.catalog.snapshot()->objects, definition_));
}

Result<std::string> Runner::answer(message::OpenTopic& question) {
    MirroredTopic topic = decode_topic(question.topic);
    TRY(open_topic(parts_, definition_, topic));
    return encode_topic(topic);
}

Status Runner::drop_state(const apply::ObjectMap& objects, const std::string& name) {
    state_.erase(name);
    if (find_object(objects, state_kind, name).id == definition_.id)
        TRY(commit(log::encode_section(log::ObjectDrop{state_kind, name})));
    return {};
}

Status Runner::answer(message::ForgetTopic& question) {
    TRY(note_copy_end(parts_, definition_, question.name));
    const auto objects = parts_.catalog.snapshot()->objects;
    TRY(drop_state(*objects, concat(catalog::topic_mark_prefix, question.name)));
    return drop_state(*objects, state_name(definition_.id, topic_part(question.name)));
}

Result<std::vector<message::Request>> Runner::answer(message::ListRequests& question) {
    const auto objects = parts_.catalog.snapshot()->objects;
    std::vector<message::Request> requests;
    for (const auto& [name, object] : catalog::states_with_prefix(*objects, question.prefix + definition_.id)) {
        if (shard_.append_clock_ms() - object->created_at_ms > request_kept_ms)
            (void)drop_state(*objects, name.second);
        else if (object->body[0] == "1")
            requests.push_back({name.second, object->body[2]});
    }
    return requests;
}

Status Runner::answer(message::EndRequest& question) {
    // The commit fails if the statement that made the request has stopped waiting.
    (void)commit(log::encode_section(
        log::ObjectPut{state_kind, question.name, Revised{2, definition_.id, question.failure}.body()}));
    return {};
}

// The batches pass no intake, because a mirror stores each record as it is.
Status Runner::answer(message::StoreTopics& question) {
    const auto present = parts_.catalog.snapshot();
    std::vector<replica::IngestRequest> requests;
    for (message::TopicBatch& sent : question.batches) {
        replica::IngestRequest& request = requests.emplace_back();
        request.stream = present->stream(sent.topic);
        if (request.stream == nullptr || request.stream->id.packed() != sent.stream_id)
            return Error{Errc::recovering, sent.topic + " was dropped"};
        const record::Schema& schema = request.stream->schema;
        if (const char* const obstacle = catalog::obstacle_to_mirroring(schema))
            return make_error(Errc::unsupported, "stream ", request.stream->name, " has ", obstacle,
                              ", which a mirror cannot have");
        request.body = std::move(sent.records);
        const record::BatchView batch = TRY(record::read_batch(request.body));
        const record::BatchHeader& header = batch.header;
        request.batch = std::make_unique<replica::ClientBatch>();
        request.batch->partition = static_cast<PartitionNo>(sent.partition);
        request.batch->offsets = log::OffsetRange{header.base_offset, sent.end_offset};
        request.batch->count = header.count;
        if (header.count > 0) {
            request.batch->min_time_ms = sent.min_time_ms;
            request.batch->max_time_ms = header.max_timestamp_ms;
        }
        request.events = std::make_unique<record::DecodedEvents>();
        request.events->reset(schema);
        request.events->reader = record::reader_of(schema);
        record::adopt_batch(request.body, header.max_timestamp_ms, request.events->reader,
                            TRY(has_undecoded_value(schema, batch)));
    }
    if (requests.empty()) return {};
    replica::IngestRequest first = std::move(requests.front());
    requests.erase(requests.begin());
    TRY(submit(std::move(first),
               {run_, {next_section(definition_.id, progress_part, question.progress)}, std::move(requests)}));
    return {};
}

}  // namespace weir::connect
