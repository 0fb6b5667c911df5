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

// Returns why the registry cannot take it, or "". Errors: unsupported (its id or version means something else here).
Result<std::string> import_schema(catalog::Catalog& names, const Message& question) {
    constexpr std::size_t references_at = 6;
    const auto number = [&question](std::size_t at) { return static_cast<std::int32_t>(question.number(at)); };
    catalog::SentSchema sent{question.text(3),         question.text(4), {}, number(2), number(1), true,
                             !question.text(5).empty()};
    for (std::size_t at = references_at; at + 2 < question.texts.size(); at += 3)
        sent.references.push_back({question.text(at), question.text(at + 1), number(at + 2)});
    const sql::StreamScope everything;
    catalog::Registry registry(names, everything);
    const auto added = registry.add(question.text(0), sent, "");
    if (added) return std::string();
    if (registry.code() == catalog::RegistryCode::none) return Error{Errc::io, added.error().detail};
    const std::string what = concat("version ", sent.version, " of subject ", question.text(0),
                                    " cannot be imported: ", added.error().detail);
    if (registry.code() != catalog::RegistryCode::id_mismatch &&
        registry.code() != catalog::RegistryCode::not_permitted)
        return what;
    return make_error(
        Errc::unsupported, what,
        " here, so records would be misread. Mirror into a cluster whose registry has no schemas of its own");
}

// A default level that is set here stays, because it also applies to our own subjects.
Status import_compatibility(catalog::Catalog& names, const std::string& subject, const std::string& level) {
    const auto stored = TRY(apply::find_in(names.snapshot()->objects)({apply::subject_kind_name, subject}));
    const std::string present = apply::Subject::of(stored.get()).compatibility;
    if (present == level || (subject.empty() && !present.empty())) return {};
    const sql::StreamScope everything;
    return catalog::Registry(names, everything)
        .set(subject, catalog::RegistrySetting::compatibility, level.empty() ? std::nullopt : std::optional(level));
}

Result<bool> has_undecoded_value(const record::Schema& schema, const record::BatchView& batch) {
    auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
    std::string json;
    for (record::Record one; TRY(records.next(one));)
        if (record::try_decoding(schema.registered.get(), one.value, json) != record::Decoding::fine) return true;
    return false;
}

}  // namespace

Result<Message> Runner::answer_about_topics(Message& question) {
    Message reply;
    const auto objects = parts_.catalog.snapshot()->objects;
    const auto drop = [&](const std::string& name) -> Status {
        state_.erase(name);
        if (find_object(*objects, state_kind, name).id == definition_.id)
            TRY(commit(log::encode_section(log::ObjectDrop{state_kind, name})));
        return {};
    };
    if (question.kind == Message::Kind::store_topics) {
        TRY(store_topics(question));
    } else if (question.kind == Message::Kind::topics) {
        reply.texts = {encode_topics(topics_of(*objects, definition_))};
    } else if (question.kind == Message::Kind::open_topic) {
        MirroredTopic topic = decode_topic(question.text(0));
        TRY(open_topic(parts_, definition_, topic));
        reply.texts = {encode_topic(topic)};
    } else if (question.kind == Message::Kind::forget_topic) {
        TRY(drop(concat(catalog::topic_mark_prefix, question.text(0))));
        TRY(drop(state_name(definition_.id, topic_part(question.text(0)))));
    } else if (question.kind == Message::Kind::import_schema) {
        reply.texts = {TRY(import_schema(parts_.catalog, question))};
    } else if (question.kind == Message::Kind::import_level) {
        TRY(import_compatibility(parts_.catalog, question.text(0), question.text(1)));
    } else if (question.kind == Message::Kind::commit_group) {
        if (!commit(question.text(0))) reply.texts = {"refused"};
    } else if (question.kind == Message::Kind::end_request) {
        // It fails if the caller has given up.
        (void)commit(log::encode_section(
            log::ObjectPut{state_kind, question.text(0), Revised{2, definition_.id, question.text(1)}.body()}));
    } else {
        for (const auto& [name, object] : catalog::states_with_prefix(*objects, question.text(0) + definition_.id)) {
            if (shard_.append_clock_ms() - object->created_at_ms > request_kept_ms)
                (void)drop(name.second);
            else if (object->body[0] == "1")
                reply.texts.insert(reply.texts.end(), {name.second, object->body[2]});
        }
    }
    return reply;
}

// The batches pass no intake, because a mirror stores each record as it is.
Status Runner::store_topics(Message& question) {
    constexpr std::size_t batch_texts = 6;
    const auto present = parts_.catalog.snapshot();
    std::vector<replica::IngestRequest> requests;
    for (std::size_t at = 1; at + batch_texts <= question.texts.size(); at += batch_texts) {
        replica::IngestRequest& request = requests.emplace_back();
        request.stream = present->stream(question.texts[at]);
        if (request.stream == nullptr || std::to_string(request.stream->id.packed()) != question.texts[at + 1])
            return Error{Errc::recovering, question.texts[at] + " was dropped"};
        const record::Schema& schema = request.stream->schema;
        if (const char* const obstacle = catalog::obstacle_to_mirroring(schema))
            return make_error(Errc::unsupported, "stream ", request.stream->name, " has ", obstacle,
                              ", which a mirror cannot have");
        request.body = std::move(question.texts[at + 5]);
        const record::BatchView batch = TRY(record::read_batch(request.body));
        const record::BatchHeader& header = batch.header;
        request.batch = std::make_unique<replica::ClientBatch>();
        request.batch->partition = static_cast<PartitionNo>(question.number(at + 2));
        request.batch->offsets = log::OffsetRange{header.base_offset, question.number(at + 3)};
        request.batch->count = header.count;
        if (header.count > 0) {
            request.batch->min_time_ms = question.number(at + 4);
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
               {run_, {next_section(definition_.id, progress_part, question.text(0))}, std::move(requests)}));
    return {};
}

}  // namespace weir::connect
