#include "connect/detail/circles.h"

#include "adapters/file_store.h"
#include "adapters/partition_folders.h"
#include "adapters/range_names.h"
#include "base/ascii.h"
#include "base/json.h"
#include "binder/tokens.h"
#include "catalog/mirrored_topics.h"
#include "connect/detail/topic_mirrors.h"
#include "connect/follow/file_names.h"
#include "record/time.h"

#include <algorithm>
#include <set>
#include <sstream>
#include <utility>

namespace weir::connect {
namespace {

using Addresses = std::vector<std::string>;

// One end of a possible circle.
struct CircleEnd {
    const Definition& definition;
    const connection::Connection& connection;
};

bool share_address(const Addresses& some, const Addresses& others) {
    return std::ranges::find_first_of(some, others) != some.end();
}

Addresses addresses_in_url(const connection::Connection& connection, std::string_view default_port) {
    Addresses all;
    std::istringstream hosts(lower_ascii(connection.parts.hosts));
    for (std::string host; std::getline(hosts, host, ',');) {
        if (host.ends_with(']') || host.find(':') == std::string::npos) append_all(host, ':', default_port);
        if (host.starts_with("localhost:")) host.replace(0, host.find(':'), "127.0.0.1");
        all.push_back(std::move(host));
    }
    return all;
}

Addresses logged_brokers(const apply::ObjectMap& objects, const std::string& connector_id) {
    return decode_progress(find_state(objects, connector_id, progress_part).text).brokers;
}

// Two URLs can name different brokers of one cluster, so this includes the brokers that the cluster has reported.
Addresses brokers_of(const apply::ObjectMap& objects, const CircleEnd& end) {
    Addresses all = logged_brokers(objects, end.definition.id);
    for (std::string& address : addresses_in_url(end.connection, "9092"))
        all.push_back(std::move(address));
    return all;
}

// Returns folders that the sink could write. Where `pattern` names the value of one, it has that value.
std::string sample_folders(const Definition& sink, const std::string& pattern, const std::string& day) {
    std::string path;
    for (const adapters::FolderKey& key : adapters::folder_keys(sink.said.folders, sink.columns, sink.created_in)) {
        const bool is_records = sink.file_format() == adapters::FileFormat::records;
        const std::string start = concat('/', is_records ? "day" : adapters::escaped_in_folder(key.name), '=');
        const std::size_t at = ('/' + pattern).find(start);
        const std::string named = at == std::string::npos ? "00" : pattern.substr(at + start.size() - 1);
        append_all(path, start, key.kind == record::FolderKind::day ? day : named.substr(0, named.find('/')));
    }
    return path;
}

bool reads_sink_files(const CircleEnd& source, const CircleEnd& sink, std::int64_t now_ms) {
    const std::string root = adapters::location_of(source.connection);
    const std::string folder = adapters::location_of(sink.connection) + sink.definition.said.target;
    if (!(folder + '/').starts_with(root)) return root.starts_with(folder + '/');
    const std::string& pattern = source.definition.said.target;
    const adapters::FileFormat format = sink.definition.file_format();
    std::string day = record::format_rfc3339(now_ms).substr(0, 10);
    // RECORDS goes by the day of arrival, and the other formats by the event time.
    if (const auto days = day_range_in(pattern); days && (format != adapters::FileFormat::records || day <= days->last))
        day = days->last;
    const std::string file =
        concat(format == adapters::FileFormat::iceberg ? "/data" : "", sample_folders(sink.definition, pattern, day),
               '/', adapters::RangeName{sink.definition.origin(), sink.definition.epoch, 0, 1}.id(),
               adapters::extension_of(format, sink.definition.said.is_lossless));
    return matches_pattern(pattern, (folder + file).substr(root.size()));
}

// A promoted topic is no longer read. A topic that ALTER SOURCE has dropped is read until its mark is removed.
bool mirrors_topic(const catalog::CatalogSnapshot& present, const Definition& source, const std::string& topic) {
    const std::optional<catalog::TopicMark> mark = catalog::find_topic_mark(present, topic);
    return mark ? mark->source_id == source.id && mark->is_closed : wants_topic(source.said, topic);
}

std::string filled_by_postgres(const apply::ObjectMap& objects, const CircleEnd& source, const CircleEnd& sink) {
    if (source.connection.parts.path != sink.connection.parts.path ||
        !share_address(addresses_in_url(source.connection, "5432"), addresses_in_url(sink.connection, "5432")))
        return {};
    const auto qualified = [](const std::string& table) {
        return table.find('.') == std::string::npos ? "public." + table : table;
    };
    for (const SourceTable& table : tables_of(objects, source.definition))
        if (table.relation_id != 0 && qualified(table.current_target()) == qualified(sink.definition.said.target))
            return table.relation;
    return {};
}

// Returns the relation into which the source reads the sink's target, or "" if it does not read that target.
std::string filled_from_target(const catalog::CatalogSnapshot& present, const CircleEnd& source, const CircleEnd& sink,
                               std::int64_t now_ms) {
    if (source.connection.kind != sink.connection.kind) return {};
    const sql::ChangeConnector& said = source.definition.said;
    const std::string& target = sink.definition.said.target;
    const auto is_same_kafka = [&] {
        return share_address(brokers_of(*present.objects, source), brokers_of(*present.objects, sink));
    };
    switch (source.definition.source_kind(source.connection.kind)) {
        case SourceKind::files:
        case SourceKind::followed_files:
            return reads_sink_files(source, sink, now_ms) ? said.relation : "";
        case SourceKind::kafka_records:
            return said.target == target && is_same_kafka() ? said.relation : "";
        case SourceKind::kafka_topics:
            return mirrors_topic(present, source.definition, target) && is_same_kafka() ? target : "";
        case SourceKind::postgres:
            return filled_by_postgres(*present.objects, source, sink);
        case SourceKind::mqtt:  // no sink writes to these
        case SourceKind::mysql:
            break;
    }
    return {};
}

bool flows_into(const catalog::CatalogSnapshot& present, ObjectId from, const std::string& relation) {
    std::set<ObjectId> reached{from};
    for (const apply::ViewPtr& flow : present.flows_in_order()) {
        if (std::ranges::none_of(flow->sources, [&reached](ObjectId one) { return reached.contains(one); })) continue;
        if (flow->name == relation) return true;
        reached.insert(flow->id);
    }
    return false;
}

std::string copy_end_name(std::uint64_t stream_id) {
    return concat(TopicCopyEnd::prefix, stream_id);
}

// Returns the last entry whose records came from the sink's own topic, or 0.
std::uint64_t last_copied_entry(const apply::ObjectMap& objects, const CircleEnd& sink) {
    const Revised stored = find_object(objects, state_kind, copy_end_name(sink.definition.relation_id));
    if (stored.revision == 0 || sink.connection.kind != connection::Kind::kafka || sink.definition.said.overwrites)
        return 0;
    const Json end = json_or_null<Json>(stored.text);
    const bool is_origin = end.is_object() && end.value("topic", "") == sink.definition.said.target &&
                           share_address(end.value("brokers", Addresses()), brokers_of(objects, sink));
    return is_origin ? end.value("index", std::uint64_t{0}) : 0;
}

}  // namespace

std::string Circle::text() const {
    const std::string what =
        concat("sink ", sink, " writes to ", target, ", which source ", source, " reads into ", filled);
    switch (remedy) {
        case Remedy::none:
            return what + ". So the sink's rows come back to it. Make sure that they do not go round without end";
        case Remedy::sink_waits:
            return what +
                   ". Each event would go round without end, so the sink waits. Drop one of the two, or give "
                   "the source another stream";
        case Remedy::sink_waits_to_end:
            return concat(what, ". Each record would go round without end, so the sink waits until ALTER SOURCE ",
                          sql::quoted_if_needed(source), " PROMOTE ", sql::quote_string(target),
                          ". It then sends only the records that were not mirrored");
        case Remedy::source_stops:
            break;
    }
    return what +
           ". Each event would go round without end, so the source stops when it reaches a file with newer "
           "events than itself. Load the files into a new stream instead";
}

std::optional<Circle> find_circle(const catalog::CatalogSnapshot& present, const connection::Connections& connections,
                                  const Definition& sink, const Definition& source, std::int64_t now_ms) {
    const connection::Connection* const from = connections.find(source.said.connection);
    const connection::Connection* const to = connections.find(sink.said.connection);
    if (sink.said.is_source || !source.said.is_source || from == nullptr || to == nullptr) return std::nullopt;
    const record::StreamPtr filled = present.stream(filled_from_target(present, {source, *from}, {sink, *to}, now_ms));
    if (filled == nullptr || (source.has_into() && filled->id.packed() != source.relation_id)) return std::nullopt;
    Circle circle{Circle::Remedy::none, sink.said.name, source.said.name, filled->name, sink.said.target};
    if (filled->id.packed() != sink.relation_id)
        return flows_into(present, filled->id, sink.said.relation) ? std::optional(circle) : std::nullopt;
    if (sink.is_keyed) return circle;
    if (source.has_topics())
        circle.remedy = Circle::Remedy::sink_waits_to_end;
    else if (drops_returning_events(*filled, sink))
        circle.remedy = Circle::Remedy::none;
    else if (sink.traits(to->kind).collects_files)
        circle.remedy = Circle::Remedy::source_stops;
    else if (!source.is_paused && may_wait_in_circle(sink, to->kind))
        circle.remedy = Circle::Remedy::sink_waits;
    return circle;
}

std::vector<std::string> warnings_of_circles(const catalog::CatalogSnapshot& present,
                                             const connection::Connections& connections, const Definition& connector,
                                             std::int64_t now_ms) {
    std::vector<std::string> warnings;
    const bool is_source = connector.said.is_source;
    for (const Definition& other : definitions_in(*present.objects))
        if (const auto circle =
                find_circle(present, connections, is_source ? other : connector, is_source ? connector : other, now_ms))
            warnings.push_back(circle->text());
    return warnings;
}

bool drops_returning_events(const record::Stream& stream, const Definition& sink) {
    // The sink may use half of the DEDUP window. The other half is left for the source to read the event back.
    // An event may come back with other bytes, which IF IDENTICAL would store.
    return !stream.schema.dedup_key.empty() && !stream.schema.dedup_if_identical &&
           stream.schema.dedup_within_ms / 2 >= sink.said.every_ms;
}

bool may_wait_in_circle(const Definition& sink, connection::Kind to) {
    return sink.sink_kind(to) == SinkKind::events && source_kind_of({}, to) && !sink.traits(to).collects_files;
}

message::CircleState state_in_circle(const catalog::CatalogSnapshot& present,
                                     const connection::Connections& connections, const Definition& sink,
                                     std::span<const Definition> sources) {
    for (const Definition& source : sources)
        if (const auto circle = find_circle(present, connections, sink, source, 0);
            circle && circle->remedy != Circle::Remedy::none)
            return {circle->text(), 0};
    const connection::Connection* const to = connections.find(sink.said.connection);
    if (to == nullptr) return {};
    // After DROP SOURCE, the supervisor needs a moment to note where the copy ends.
    if (const auto mark = catalog::find_topic_mark(present, sink.said.relation);
        mark && mark->is_closed && sink.said.target == sink.said.relation &&
        std::ranges::count(sources, mark->source_id, &Definition::id) == 0)
        return {concat("source ", mark->source, " is being dropped, and still has the topic"), 0};
    return {"", last_copied_entry(*present.objects, {sink, *to})};
}

std::optional<TopicCopyEnd> TopicCopyEnd::of(const catalog::CatalogSnapshot& present, const std::string& topic,
                                             LogIndex committed) {
    const std::optional<catalog::TopicMark> mark = catalog::find_topic_mark(present, topic);
    const record::StreamPtr stream = present.stream(topic);
    if (!mark || !mark->is_closed || stream == nullptr) return std::nullopt;
    const std::string name = copy_end_name(stream->id.packed());
    const Addresses brokers = logged_brokers(*present.objects, mark->source_id);
    if (brokers.empty()) return std::nullopt;
    const Json end{{"topic", topic}, {"brokers", brokers}, {"index", committed.value}};
    return TopicCopyEnd{name, {find_object(*present.objects, state_kind, name).revision + 1, "", json_text(end)}};
}

std::vector<std::string> warnings_of_copy_end(const catalog::CatalogSnapshot& present,
                                              const connection::Connections& connections, const Definition& sink) {
    const connection::Connection* const to = connections.find(sink.said.connection);
    if (sink.said.is_source || to == nullptr) return {};
    const std::uint64_t last = last_copied_entry(*present.objects, {sink, *to});
    if (last == 0 || (sink.said.from == sql::ChangeConnector::From::now && sink.index >= last)) return {};
    return {concat("sink ", sink.said.name, " moves past the mirrored records of ", sink.said.relation,
                   ", because they came from its own topic. It sends only the later ones, unless it has OVERWRITE "
                   "or that topic was created again")};
}

}  // namespace weir::connect
