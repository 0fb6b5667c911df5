#include "kafka/detail/topics.h"

#include "auth/activity.h"
#include "binder/tokens.h"
#include "definitions/claims.h"
#include "definitions/masked_names.h"
#include "kafka/detail/broker.h"
#include "planner/protection.h"
#include "sql/settle_stream.h"
#include "sql/statement.h"
#include "sql/stream_defaults.h"
#include "statement/execute.h"
#include "statement/other_shards.h"

#include <variant>

namespace weir::kafka {
namespace {

Refusal check_topic_configs(std::span<const sql::ConfigChange> configs) {
    for (const sql::ConfigChange& config : configs)
        if (const Status good = sql::check_topic_config(config); !good)
            return {Code::invalid_config, good.error().detail};
    return {};
}

// A statement that clients can see in the stream's list of changes, with the key that caused it.
template <class Statement>
Result<Statement> topic_statement(const Call& call, const std::string& text) {
    if (call.broker.is_stopping()) return Error{Errc::shutting_down, "the server is stopping"};
    auto parsed = std::get<Statement>(TRY(sql::parse(text)));
    parsed.sent = {call.client->caller.name, text, call.client->caller.owner()};
    return parsed;
}

// Apply checks it again, but its error could be about a config too.
Status check_companion_names(const Call& call, std::string_view name) {
    const auto present = call.names();
    const auto directory = call.survey ? call.broker.options.shards->directory() : nullptr;
    const auto find = [&](const std::string& other) {
        const apply::Companions known = apply::companions_in(*present, other);
        const auto* owner = directory && !known.exists ? directory->owner(other) : nullptr;
        return owner == nullptr ? known : apply::companions_of(owner->type);
    };
    return apply::check_companions(std::string(name), apply::companions_of(apply::NameType::stream), find);
}

// The catalog checks this too, but its error is final, and in another shard the request arrives as an admin's CREATE.
Status check_not_masked(const Call& call, std::string_view name) {
    bool is_masked = !apply::former_masks_in(*call.broker.parts.catalog.snapshot()->objects, name).empty();
    if (call.survey) {
        cluster::Shards& shards = *call.broker.options.shards;
        TRY(shards.refresh());
        const auto directory = shards.directory();
        is_masked = directory->objects.contains(apply::masked_name_of(name)) && directory->owner(name) == nullptr;
    }
    return is_masked ? apply::masked_name_error(name) : Status();
}

Status create_stream_of(const Call& call, const NewTopic& topic) {
    catalog::Catalog& names = call.broker.parts.catalog;
    const auto configs = sql::with_explicit_defaults(topic.configs, record::Schema());
    const std::int64_t retain_ms = sql::topic_retain_ms(names.retain_setting_ms());
    auto create = TRY(topic_statement<sql::CreateStream>(
        call, sql::create_topic_sql(topic.name, topic.partitions, configs, retain_ms)));
    TRY(sql::settle_stream(create, nullptr, names.snapshot()->format));
    if (names.home().disk_full()) return Error{Errc::disk_full, "the disk is full: free space, then try again"};
    TRY(check_not_masked(call, topic.name));  // this also refreshes the directory
    if (topic.only_checks) return {};
    if (call.survey) {
        cluster::Shards& shards = *call.broker.options.shards;
        const ShardId shard = TRY(shards.place(topic.name, {}));
        if (shard != shards.own()) return change_elsewhere(call, shard, create.sent.text);
    }
    TRY(names.create(create));
    call.audit("statement", topic.name, create.sent.text);
    call.broker.auth.activity().store();
    return {};
}

Status alter_stream_of(const Call& call, const std::string& text, bool only_checks) {
    catalog::Catalog& names = call.broker.parts.catalog;
    auto alter = TRY(topic_statement<sql::AlterStream>(call, text));
    TRY(sql::settle_stream(alter, names.snapshot()->format));
    const record::StreamPtr stream = call.names()->stream(alter.name);
    const auto reported = [&](const Error& error) {
        return statement::report_if_protected(names, call.broker.auth, call.client->caller, error);
    };
    if (!only_checks) {
        if (stream && stream->id.shard != names.home().id()) return change_elsewhere(call, stream->id.shard, text);
        const Result<catalog::Changed> changed = names.alter(alter);
        if (!changed) return reported(changed.error());
        if (!changed.value().did) return {};
        call.audit("statement", alter.name, text);
        call.broker.auth.activity().store();
    } else if (stream) {
        const auto present = TRY(sql::parse_as<sql::CreateStream>(stream->statement));
        const Status may = apply::check_may_redefine(*call.names(), *stream, TRY(sql::altered(present, alter)));
        if (!may) return reported(may.error());
    }
    return {};
}

Refusal config_refusal(const Status& status) {
    if (status) return {};
    if (status.error().code == Errc::invalid_argument) return {Code::invalid_config, status.error().detail};
    return refusal_of(status.error());
}

}  // namespace

Status change_elsewhere(const Call& call, ShardId shard, std::string_view text) {
    auth::Caller caller = call.client->caller;
    caller.role = auth::Role::admin;  // as SQL needs; the request has checked what it needs itself
    TRY(statement::change_in_shard(*call.broker.options.shards, shard, caller, text, call.client->caller.owner()));
    return {};
}

Refusal refusal_of(const Error& error) {
    return {error.code == Errc::too_large ? Code::policy_violation : code_of(error.code), error.detail};
}

Refusal refusal_of(Code code) {
    if (code == Code::topic_authorization_failed) return {code, "the API key's role or streams do not allow this"};
    return {code, code == Code::unknown_topic_or_partition ? "there is no such topic" : ""};
}

Refusal create_topic(const Call& call, const NewTopic& topic) {
    const auto check_taken = [&]() -> Refusal {
        const auto present = call.names();
        const std::string name(topic.name);
        if (present->stream(name) && call.sees(name))
            return {Code::topic_already_exists, "topic " + name + " already exists"};
        if (present->streams.find(name) == nullptr && present->views.find(name) == nullptr) return {};
        return {Code::invalid_topic,
                "the name " + name + " is taken by a view, or by a name that differs only in case"};
    };
    if (const Status good = sql::check_name(topic.name); !good) return {Code::invalid_topic, good.error().detail};
    if (Refusal taken = check_taken(); taken.code != Code::none) return taken;
    if (topic.name == offsets_topic)
        return {Code::invalid_topic, concat("there is no topic ", offsets_topic,
                                            ": read the offsets of groups with "
                                            "OffsetFetch, or in sys.group_offsets")};
    if (const Status free = check_companion_names(call, topic.name); !free)
        return {Code::invalid_topic, free.error().detail};
    if (topic.partitions < 1 || topic.partitions > limits::partitions_max)
        return {Code::invalid_partitions, concat("a topic has 1 to ", limits::partitions_max, " partitions")};
    if (Refusal wrong = check_topic_configs(topic.configs); wrong.code != Code::none) return wrong;
    Refusal refusal = config_refusal(create_stream_of(call, topic));
    if (refusal.code != Code::topic_already_exists) return refusal;
    const Refusal taken = check_taken();  // somebody was quicker
    return taken.code == Code::none ? refusal : taken;
}

Refusal alter_topic(const Call& call, std::string_view name, std::span<const sql::ConfigChange> changes,
                    bool only_checks) {
    if (changes.empty()) return {};
    if (Refusal wrong = check_topic_configs(changes); wrong.code != Code::none) return wrong;
    const record::StreamPtr stream = call.names()->stream(name);
    if (!stream) return refusal_of(Code::unknown_topic_or_partition);
    const auto all = sql::with_explicit_defaults(changes, stream->schema);
    return config_refusal(alter_stream_of(call, sql::alter_topic_sql(name, all), only_checks));
}

Refusal grow_topic(const Call& call, const record::Stream& stream, std::int32_t partitions, bool only_checks) {
    const std::int32_t before = stream.schema.partitions;
    if (partitions <= before || partitions > limits::partitions_max)
        return {Code::invalid_partitions,
                concat("the topic has ", before, " partitions, and can only get more, up to ", limits::partitions_max)};
    std::string text = concat("ALTER STREAM ", sql::quoted_if_needed(stream.name), " SET PARTITIONS ", partitions);
    // retention.bytes is that of one partition, and stays.
    if (stream.retain_bytes >= 0) text += concat(", ('retention.bytes' = '", stream.retain_bytes / before, "')");
    const Status grown = alter_stream_of(call, text, only_checks);
    if (grown) return {};
    const bool is_fixed = grown.error().code == Errc::invalid_argument || grown.error().code == Errc::conflict;
    return is_fixed ? Refusal{Code::invalid_partitions, grown.error().detail} : refusal_of(grown.error());
}

}  // namespace weir::kafka
