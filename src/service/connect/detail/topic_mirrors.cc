#include "connect/detail/topic_mirrors.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "catalog/mirrored_topics.h"
#include "connect/detail/circles.h"
#include "definitions/archive_objects.h"
#include "definitions/claims.h"
#include "definitions/kept_offsets.h"
#include "os/bell.h"
#include "query/partition_reads.h"
#include "sql/definition_text.h"
#include "sql/settle_stream.h"
#include "sql/statement.h"
#include "sql/stream_defaults.h"
#include "sql/topic.h"

#include <algorithm>
#include <chrono>
#include <fnmatch.h>
#include <functional>
#include <map>
#include <utility>
#include <variant>

namespace weir::connect {
namespace {

constexpr std::int64_t first_look_wait_us = 20'000'000, promotion_wait_us = 25'000'000;

bool await_catalog(const Parts& parts, std::int64_t wait_us,
                   const std::function<bool(const apply::ObjectMap&)>& is_done) {
    const std::int64_t until_us = parts.clock.monotonic_us() + wait_us;
    for (os::Bell nobody; !is_done(*parts.catalog.snapshot()->objects); nobody.wait_for(std::chrono::milliseconds(20)))
        if (parts.clock.monotonic_us() >= until_us) return false;
    return true;
}

Result<bool> has_had_records(const Parts& parts, const record::Stream& stream) {
    shard::Handle& home = parts.catalog.home();
    if (!home.wait_visible(home.committed(), std::chrono::seconds(5))) return home.not_ready();
    const auto reader = TRY(store::Reader::open(home.data_dir() + "/view.db", [] { return std::int64_t{0}; }));
    TRY(reader->begin_snapshot());
    const auto partitions = TRY(query::read_partitions(*reader, home.data_dir(), stream.id));
    reader->end_snapshot();
    return std::ranges::any_of(partitions, [](const auto& one) { return one.bound.end_offset > 0; });
}

// Checks that a topic can get a new stream, or the empty one that has its name.
Status check_new_topic(const Parts& parts, const Definition& source, const MirroredTopic& topic) {
    const auto present = parts.catalog.snapshot();
    TRY(sql::check_name(topic.name));
    if (topic.partitions > limits::partitions_max)
        return make_error(Errc::too_large, "it has ", topic.partitions, " partitions, and a stream has at most ",
                          limits::partitions_max);
    if (const auto mark = catalog::find_topic_mark(*present, topic.name);
        mark && mark->source_id != source.id &&
        find_object(*present->objects, definition_kind, mark->source).id == mark->source_id)
        return make_error(Errc::conflict, "source ", mark->source, " already mirrors it");
    const record::StreamPtr stream = present->stream(topic.name);
    if (stream == nullptr && present->streams.find(topic.name) == nullptr && present->views.find(topic.name) == nullptr)
        return apply::check_companions(
            topic.name, apply::companions_of(apply::NameType::stream),
            [&present](const std::string& other) { return apply::companions_in(*present, other); });
    if (stream == nullptr || stream->is_derived || stream->is_table())
        return Error{Errc::conflict,
                     "a view, a table or a derived stream has its name, or a name differs only in case"};
    const char* obstacle = catalog::obstacle_to_mirroring(stream->schema);
    if (stream->schema.partitions > topic.partitions) obstacle = "more partitions";
    if (obstacle == nullptr && TRY(has_had_records(parts, *stream))) obstacle = "events of its own";
    if (obstacle == nullptr) return {};
    return make_error(Errc::conflict, "the stream of that name has ", obstacle, ". Drop or rename it");
}

// If the user has set a lower limit than Kafka's, the mirror need not keep all of Kafka's records.
bool has_lower_limit(const record::Stream& stream, const MirroredTopic& topic) {
    const auto amount = [](std::string_view text) {
        const auto number = leading_number<std::int64_t>(text);
        return number < 0 ? INT64_MAX : number;
    };
    return std::ranges::any_of(sql::topic_configs(stream), [&](const sql::TopicConfig& own) {
        if (own.name != "retention.ms" && own.name != "retention.bytes") return false;
        const auto there = topic.configs.find(std::string(own.name));
        return amount(own.value) < amount(there == topic.configs.end() ? own.default_value : there->second);
    });
}

Status mark_topic(const Parts& parts, const Definition& source, const MirroredTopic& topic) {
    const std::string name = concat(catalog::topic_mark_prefix, topic.name);
    const auto catalog = parts.catalog.snapshot();
    const record::StreamPtr stream = catalog->stream(topic.name);
    const bool is_closed = topic.state != TopicState::promoted;
    std::string text = catalog::TopicMark{source.id, source.said.name, is_closed, source.said.with_groups}.text();
    if (is_closed && (stream == nullptr || !has_lower_limit(*stream, topic)))
        text += apply::kept_offsets_text(topic.firsts);
    const Revised present = find_object(*catalog->objects, state_kind, name);
    if (parts.is_trial || (present.id == source.id && present.text == text)) return {};
    TRY(put_revised(parts.catalog, state_kind, name, {present.revision + 1, source.id, text}));
    return {};
}

Status alter_topic_stream(const Parts& parts, const std::string& text) {
    auto alter = TRY(sql::parse_as<sql::AlterStream>(text));
    alter.sent.text = text;
    TRY(sql::settle_stream(alter, parts.catalog.snapshot()->format));
    TRY(parts.catalog.alter(alter));
    return {};
}

std::vector<sql::ConfigChange> config_changes(const MirroredTopic& before, const MirroredTopic& now) {
    std::vector<sql::ConfigChange> changes;
    for (const auto& [name, value] : now.configs) {
        const bool is_outgrown = name == "retention.bytes" && before.partitions != now.partitions;  // MAX is their sum
        if (!before.configs.contains(name) || before.configs.at(name) != value || is_outgrown)
            changes.push_back({name, value});
    }
    for (const auto& [name, value] : before.configs)
        if (!now.configs.contains(name)) changes.push_back({name, std::nullopt});
    return changes;
}

// Only what has changed in Kafka is set, so an ALTER STREAM here lasts.
Status follow_topic(const Parts& parts, const record::Stream& stream, const MirroredTopic& before,
                    MirroredTopic& topic) {
    if (topic.partitions > stream.schema.partitions)
        TRY(alter_topic_stream(
            parts, concat("ALTER STREAM ", sql::quoted_if_needed(topic.name), " SET PARTITIONS ", topic.partitions)));
    const std::vector<sql::ConfigChange> changes = config_changes(before, topic);
    const Status set =
        changes.empty() ? Status() : alter_topic_stream(parts, sql::alter_topic_sql(topic.name, changes));
    if (set) return {};
    topic.configs = before.configs;  // so they are tried again
    topic.warn("its new settings were refused: " + set.error().detail);
    return {};
}

Result<sql::CreateStream> new_topic_stream(const MirroredTopic& topic, std::int64_t retain_ms, Format format) {
    const std::string text = sql::create_topic_sql(topic.name, topic.partitions, config_changes({}, topic), retain_ms);
    auto create = TRY(sql::parse_as<sql::CreateStream>(text));
    create.sent.text = text;
    TRY(sql::settle_stream(create, nullptr, format));
    return create;
}

Status open_topic_stream(const Parts& parts, const Definition& source, MirroredTopic& topic) {
    const auto present = parts.catalog.snapshot();
    const record::StreamPtr stream = present->stream(topic.name);
    if (stream != nullptr && stream->id.packed() == topic.stream_id)
        return follow_topic(parts, *stream,
                            decode_topic(find_state(*present->objects, source.id, topic_part(topic.name)).text), topic);
    topic.stream_id = 0;
    topic.firsts.clear();
    TRY(check_new_topic(parts, source, topic));
    TRY(mark_topic(parts, source, topic));
    topic.is_created = stream == nullptr;
    if (stream != nullptr) {
        TRY(follow_topic(parts, *stream, {}, topic));
        topic.stream_id = stream->id.packed();
        return {};
    }
    const std::int64_t retain_ms = sql::topic_retain_ms(parts.catalog.retain_setting_ms());
    const sql::CreateStream create = TRY(new_topic_stream(topic, retain_ms, present->format));
    topic.stream_id = TRY(parts.catalog.create(create)).id.packed();
    return {};
}

// Returns why one of the `earlier` topics, which are in lower case, keeps this one from getting its name, or "".
std::string clash_of_topic(const std::map<std::string, std::string>& earlier, const std::string& name) {
    if (const auto same = earlier.find(lower_ascii(name)); same != earlier.end())
        return concat("its name differs from ", same->second, " only in case");
    const apply::Companions of_stream = apply::companions_of(apply::NameType::stream);
    const Status is_free = apply::check_companions(name, of_stream, [&](const std::string& other) {
        return earlier.contains(lower_ascii(other)) ? of_stream : apply::Companions();
    });
    return is_free ? "" : is_free.error().detail;
}

std::string skipped_topic_text(const MirroredTopic& topic) {
    return concat("topic ", topic.name, " is skipped: ", topic.error);
}

}  // namespace

bool is_altered_topic(const record::Stream& stream, const MirroredTopic& topic, Format format) {
    const auto stored = sql::parse_as<sql::CreateStream>(stream.statement);
    Result<sql::CreateStream> fresh = new_topic_stream(topic, sql::topic_retain_ms({}), format);
    if (!stored || !fresh || !sql::take_defaults(fresh.value(), {})) return true;
    return sql::written_text(stored.value(), true) != sql::written_text(fresh.value(), true);
}

std::string own_configs_statement(const record::Stream& stream, const MirroredTopic& topic) {
    std::vector<sql::ConfigChange> changes;
    for (const sql::TopicConfig& own : sql::topic_configs(stream))
        if (const auto there = topic.configs.find(std::string(own.name));
            there != topic.configs.end() && there->second != own.value)
            changes.push_back({there->first, own.value});
    return changes.empty() ? "" : sql::alter_topic_sql(topic.name, changes);
}

bool matches_topic(const std::vector<std::string>& patterns, const std::string& topic) {
    return std::ranges::any_of(
        patterns, [&topic](const std::string& one) { return ::fnmatch(one.c_str(), topic.c_str(), 0) == 0; });
}

bool wants_topic(const sql::ChangeConnector& source, const std::string& topic) {
    const auto names_it = [&topic](const std::string& one) {
        return (!topic.starts_with('_') || one.starts_with('_')) && matches_topic({one}, topic);
    };
    return std::ranges::any_of(source.tables, names_it) && !matches_topic(source.excepted, topic);
}

Result<std::vector<std::string>> prepare_topic_mirror(const Parts& parts, const AskWorker& ask, Definition& source) {
    using From = sql::ChangeConnector::From;
    const sql::ChangeConnector& said = source.said;
    if (source.mirrors_topics)
        return Error{Errc::invalid_argument,
                     "a mirror of Kafka topics goes on where its streams end, so leave FROM out. To copy a topic "
                     "again, drop its stream"};
    if (!said.prefix.empty() || said.overwrites || said.from == From::now || said.from == From::time)
        return Error{Errc::invalid_argument,
                     "a mirror of Kafka topics keeps their names and all their records, so it has no PREFIX, OVERWRITE "
                     "or FROM. To read one topic into another stream, use INTO"};
    const bool has_registry = !TRY(parts.connections()->named(said.connection)).registry.empty();
    if ((said.with_groups || has_registry) && parts.catalog.home().id() != ShardId())
        return Error{Errc::invalid_argument, "shard 0 has the groups and the schemas, so this source needs SHARD 0"};
    source.mirrors_topics = true;
    const Result<std::string> described = ask(said.connection, message::DescribeTopics{encode_definition(source)});
    if (!described)
        return make_error(Errc::conflict, "source ", said.name, " cannot list its topics: ", described.error().detail);
    std::vector<std::string> warnings;
    std::map<std::string, std::string> taken;
    for (MirroredTopic& topic : decode_topics(described.value())) {
        if (const Status fits = check_new_topic(parts, source, topic); !fits) topic.error = fits.error().detail;
        if (topic.error.empty()) topic.error = clash_of_topic(taken, topic.name);
        if (!topic.error.empty()) {
            warnings.push_back(skipped_topic_text(topic));
            continue;
        }
        taken[lower_ascii(topic.name)] = topic.name;
        if (!topic.warning.empty()) warnings.push_back(concat("topic ", topic.name, ": ", topic.warning));
        if (parts.is_trial) TRY(open_topic(parts, source, topic));  // a plan may have views of it
    }
    if (taken.empty() && warnings.empty())
        warnings.push_back(concat("no topic matches ", join_with(said.tables, ", "),
                                  " yet. In a pattern, * stands for any characters, and a dot for itself"));
    return warnings;
}

std::vector<std::string> await_topics(const Parts& parts, const Definition& source) {
    Progress progress;
    await_catalog(parts, first_look_wait_us, [&](const apply::ObjectMap& objects) {
        progress = decode_progress(find_state(objects, source.id, progress_part).text);
        return progress.has_begun || !progress.error.empty();
    });
    if (!progress.error.empty())
        return {concat("source ", source.said.name, " was created, but is ", enum_name(progress.state), ": ",
                       progress.error)};
    if (!progress.has_begun) return {"the source is still creating its streams: see sys.source_topics"};
    std::vector<std::string> warnings;
    if (!progress.warning.empty()) warnings.push_back(progress.warning);
    // A name that another shard has is found only when the stream is created.
    for (const MirroredTopic& topic : topics_of(*parts.catalog.snapshot()->objects, source))
        if (topic.state == TopicState::skipped) warnings.push_back(skipped_topic_text(topic));
    return warnings;
}

Status alter_topic_lists(sql::ChangeConnector& source, const sql::ChangeConnector& alter) {
    if (alter.copies_replaced || alter.copies_migrated || alter.overwrites || !alter.kept_columns.empty())
        return Error{Errc::invalid_argument, "a mirror of Kafka topics can only ADD or DROP a TOPIC or an EXCEPT"};
    const auto add = [](std::vector<std::string>& list, const std::string& text) {
        if (std::ranges::count(list, text) == 0) list.push_back(text);
    };
    for (const std::string& text : alter.dropped_exceptions)
        if (std::erase(source.excepted, text) == 0)
            return make_error(Errc::not_found, "the EXCEPT of source ", source.name, " does not list ", text);
    for (const std::string& text : alter.dropped_tables) {
        if (std::erase(source.tables, text) > 0) continue;
        if (!wants_topic(source, text))
            return make_error(Errc::not_found, "source ", source.name, " does not read ", text);
        add(source.excepted, text);
    }
    for (const std::string& text : alter.tables)
        if (std::erase(source.excepted, text) == 0 || !wants_topic(source, text)) add(source.tables, text);
    for (const std::string& text : alter.excepted)
        add(source.excepted, text);
    if (!source.tables.empty()) return {};
    return make_error(Errc::invalid_argument, "source ", source.name, " would have no topic left: use DROP SOURCE");
}

Result<catalog::Changed> promote_topics(const Parts& parts, const Definition& source,
                                        const std::vector<std::string>& patterns, bool accepts_loss) {
    if (!source.has_topics())
        return Error{Errc::invalid_argument, "only a source that mirrors Kafka topics, without INTO, has PROMOTE"};
    if (source.is_paused || apply::is_held(*parts.catalog.snapshot()->objects))
        return make_error(Errc::conflict, "source ", source.said.name, " is paused or on hold; resume it first");
    const std::string name = concat(catalog::promote_request_prefix, source.id, '.', catalog::random_id());
    TRY(put_revised(
        parts.catalog, state_kind, name,
        {1, source.id, concat(accepts_loss ? catalog::accepted_loss_line : "", join_with(patterns, "\n"))}));
    Revised answer;
    Progress progress;
    await_catalog(parts, promotion_wait_us, [&](const apply::ObjectMap& objects) {
        answer = find_object(objects, state_kind, name);
        progress = decode_progress(find_state(objects, source.id, progress_part).text);
        return answer.revision != 1 ||
               (progress.state == ConnectorState::stopped && progress.revision == source.revision);
    });
    catalog::Changed changed = TRY(parts.catalog.drop_object(*apply::find_catalog_kind(state_kind), name));
    if (answer.revision > 1 && !answer.text.empty())
        return Error{Errc::conflict, "nothing was promoted: " + answer.text};
    if (answer.revision <= 1 && !progress.error.empty())
        return make_error(Errc::conflict, "source ", source.said.name, " cannot catch up: ", progress.error,
                          ". If Kafka is gone for good, DROP SOURCE opens the topics as they are");
    if (answer.revision <= 1)
        return make_error(Errc::conflict, "the copy has not caught up within ", promotion_wait_us / 1'000'000,
                          " s. Stop the producers in Kafka, wait until sys.source_topics shows no lag, and try again");
    for (const MirroredTopic& topic : topics_of(*parts.catalog.snapshot()->objects, source)) {
        if (!matches_topic(patterns, topic.name)) continue;
        if (topic.state == TopicState::skipped)
            changed.warnings.emplace_back(WarningCode::affects_connector,
                                          concat("topic ", topic.name, " was not copied: ", topic.error));
        if (!topic.gone_groups.empty())
            changed.warnings.emplace_back(WarningCode::affects_connector,
                                          warning_of_gone_groups(topic.name, topic.gone_groups));
    }
    for (const Definition& sink : definitions_in(*parts.catalog.snapshot()->objects))
        if (matches_topic(patterns, sink.said.target))
            add_all(changed.warnings, WarningCode::affects_connector,
                    warnings_of_copy_end(*parts.catalog.snapshot(), *parts.connections(), sink));
    add_all(changed.warnings, WarningCode::affects_connector,
            warnings_of_groups(*parts.catalog.snapshot()->objects, source));
    return changed;
}

std::string warning_of_gone_groups(const std::string& topic, const std::vector<std::string>& groups) {
    return concat("Kafka no longer has the positions of these groups in ", topic, ": ", join_with(groups, ", "),
                  ". They keep the positions that were copied last, and nobody has checked whether they lose records. "
                  "If nobody needs one, remove it with `weir group rm`");
}

std::string warning_of_group(const MovingGroup& group) {
    if (group.state != GroupState::moved || group.reason.empty()) return {};
    return concat("group ", group.name, " has moved, but ", group.reason);
}

std::vector<std::string> warnings_of_groups(const apply::ObjectMap& objects, const Definition& source) {
    std::vector<std::string> warnings;
    for (const MovingGroup& group : decode_groups(find_state(objects, source.id, groups_part).text))
        if (std::string warning = warning_of_group(group); !warning.empty()) warnings.push_back(std::move(warning));
    return warnings;
}

std::vector<std::string> warnings_of_unfinished_move(const apply::ObjectMap& objects, const Definition& source,
                                                     const sql::ChangeConnector& altered) {
    std::vector<std::string> topics, groups, warnings;
    bool leaves_any = altered.tables.empty();
    for (const MirroredTopic& topic : topics_of(objects, source)) {
        if (topic.stream_id == 0 || wants_topic(altered, topic.name)) continue;
        leaves_any = true;
        if (topic.state != TopicState::promoted) topics.push_back(topic.name);
    }
    if (!leaves_any) return {};
    for (const MovingGroup& group : decode_groups(find_state(objects, source.id, groups_part).text))
        if (group.state != GroupState::moved) groups.push_back(group.name);
    if (!topics.empty())
        warnings.push_back(
            "these topics were not promoted, so they may lack Kafka's newest records, and nobody has checked what "
            "their limits remove now: " +
            join_with(topics, ", "));
    if (!groups.empty())
        warnings.push_back("these groups have not committed here, and keep the position that was copied last: " +
                           join_with(groups, ", "));
    return warnings;
}

Status note_copy_end(const Parts& parts, const Definition& source, const std::string& topic) {
    const auto present = parts.catalog.snapshot();
    const auto mark = catalog::find_topic_mark(*present, topic);
    const auto end = TopicCopyEnd::of(*present, topic, parts.catalog.home().committed());
    if (!end || !mark || mark->source_id != source.id) return {};
    const Result<catalog::Changed> put = put_revised(parts.catalog, state_kind, end->name, end->object);
    return put || is_lasting(put.error().code) ? Status() : put.error();  // a full catalog must not block a move
}

Status open_topic(const Parts& parts, const Definition& source, MirroredTopic& topic) {
    if (topic.state == TopicState::promoted) TRY(note_copy_end(parts, source, topic.name));
    if (topic.state == TopicState::promoted) return mark_topic(parts, source, topic);
    Status opened = open_topic_stream(parts, source, topic);
    if (opened) return mark_topic(parts, source, topic);
    if (!is_lasting(opened.error().code)) return opened;
    topic.error = opened.error().detail;
    const auto mark = catalog::find_topic_mark(*parts.catalog.snapshot(), topic.name);
    if (topic.stream_id == 0 && mark && mark->source_id == source.id)
        TRY(parts.catalog.drop_object(*apply::find_catalog_kind(state_kind),
                                      concat(catalog::topic_mark_prefix, topic.name)));
    return {};
}

}  // namespace weir::connect
