// MongoDB, without transactions. An event's _id names its place in the log, so writing it again changes nothing. It
// also names the sink: another Weirhouse has the same places, and its events must not pass for duplicates.
//
// A document of a view carries its version in `_weir`, and no write replaces that of a later run. A deleted document
// has no version, so for the first minutes of a run a deletion leaves a mark: an older run may still have a write on
// its way. The marks are then removed, together with whatever older runs have written since.
//
// With KEY, an event replaces the document of its key, and has a version too. A run that repeats events writes them in
// their order, so it ends with the same documents.
//
// A time series collection has no unique index. There, events that may have been written are looked up first.
#include "adapters/detail/bson.h"
#include "adapters/meaning.h"
#include "adapters/sinks/sinks.h"
#include "base/encodings.h"
#include "base/json.h"
#include "base/json_cursor.h"
#include "base/number_text.h"
#include "os/client_library.h"
#include "os/clock.h"
#include "record/exact_number.h"
#include "record/json_syntax.h"
#include "record/members.h"
#include "record/time.h"
#include "tls/system_bundle.h"

#include <algorithm>
#include <array>
#include <mongoc/mongoc.h>
#include <set>
#include <utility>
#include <vector>

namespace weir::adapters {
namespace {

constexpr std::int64_t mongo_write_us_max = 60'000'000;  // from checking the run to sending
constexpr std::int64_t mongo_marks_us = 5 * mongo_write_us_max;
constexpr std::size_t mongo_command_bytes_max = 16'000'000;

class Mongo {
  public:
    Mongo() = default;
    Mongo(const Mongo&) = delete;
    Mongo& operator=(const Mongo&) = delete;
    ~Mongo() {
        if (client_ != nullptr) CLIENT(mongoc_client_destroy)(client_);
        if (uri_ != nullptr) CLIENT(mongoc_uri_destroy)(uri_);
    }

    Status connect(const connection::Connection& to) {
        TRY(os::load_client("libmongoc-1.0.so.0", "libmongoc-1.0-0"));
        CLIENT(mongoc_init)();
        CLIENT(mongoc_log_set_handler)(nullptr, nullptr);
        bson_error_t error{};
        uri_ = CLIENT(mongoc_uri_new_with_error)(to.url.c_str(), &error);
        if (uri_ == nullptr) return failure(error.message);
        if (!to.secret.empty()) CLIENT(mongoc_uri_set_password)(uri_, to.secret.c_str());
        const bool uses_tls = !to.ca_file.empty() || CLIENT(mongoc_uri_get_tls)(uri_);
        if (const std::string trusted = to.ca_file.empty() ? tls::system_bundle() : to.ca_file;
            uses_tls && !trusted.empty())
            CLIENT(mongoc_uri_set_option_as_utf8)(uri_, MONGOC_URI_TLSCAFILE, trusted.c_str());
        CLIENT(mongoc_uri_set_option_as_int32)(uri_, MONGOC_URI_SOCKETTIMEOUTMS, 60'000);
        client_ = CLIENT(mongoc_client_new_from_uri_with_error)(uri_, &error);
        return client_ == nullptr ? failure(error.message) : Status();
    }

    Result<nlohmann::json> run(Bson& command) {
        const std::string& bytes = command.finish();
        if (bytes.size() > mongo_command_bytes_max) return Error{Errc::too_large, "MongoDB takes at most 16 MB"};
        bson_t document, reply;
        bson_error_t error{};
        CLIENT(bson_init_static)(&document, reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
        const char* const database = CLIENT(mongoc_uri_get_database)(uri_);
        const bool is_done =
            CLIENT(mongoc_client_command_simple)(client_, database, &document, nullptr, &reply, &error);
        nlohmann::json result = json_of(reply);
        CLIENT(bson_destroy)(&reply);
        if (!is_done) return failure(error.message);
        if (!result.is_object()) return failure("the reply cannot be read");
        if (result.contains("writeConcernError")) return failure("a majority has not confirmed the write");
        return result;
    }

    // As run() would show it in a reply.
    static nlohmann::json json_of(const std::string& bytes) {
        bson_t document;
        CLIENT(bson_init_static)(&document, reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
        return json_of(document);
    }

    static Error failure(const std::string& why) { return {Errc::io, "MongoDB: " + why}; }

  private:
    static nlohmann::json json_of(const bson_t& document) {
        char* const text = CLIENT(bson_as_relaxed_extended_json)(&document, nullptr);
        nlohmann::json json = nlohmann::json::parse(text == nullptr ? "" : text, nullptr, false);
        CLIENT(bson_free)(text);
        return json;
    }

    mongoc_uri_t* uri_ = nullptr;
    mongoc_client_t* client_ = nullptr;
};

// Names that this target uses itself.
std::string mongo_field(const std::string& name) {
    return name == "_id" || name == "_time" || name == "_weir" ? "_own" + name : name;
}

// A member of an event that a TIMESTAMP or DECIMAL column has read. It becomes a BSON date or a Decimal128.
struct TypedMember {
    const std::vector<record::PathStep>* path = nullptr;
    std::int64_t ms = 0;
    std::string_view digits = {};  // empty: it is a time
};

// Adds JSON to a document, for nlohmann::json::sax_parse().
class JsonToBson {
  public:
    // As the member `name`; or, if it is an object and `merges`, as the members that it has.
    static Status add(Bson& out, std::string name, std::string_view json, bool merges,
                      std::span<const TypedMember> typed = {}) {
        JsonToBson reader(out, std::move(name), merges, typed);
        if (nlohmann::json::sax_parse(json, &reader)) return {};
        return Error{Errc::invalid_argument, "BSON cannot hold this JSON: a name has a NUL, or a number is too large"};
    }

    bool null() { return is_typed() || added(out_.null(name_)); }
    bool boolean(bool value) { return is_typed() || added(out_.boolean(name_, value)); }
    bool number_integer(std::int64_t value) { return is_typed() || added(out_.integer(name_, value)); }
    bool number_unsigned(std::uint64_t value) {  // beyond 63 bits, text keeps the digits
        return value > INT64_MAX ? string(std::to_string(value)) : number_integer(static_cast<std::int64_t>(value));
    }
    bool number_float(double value, const std::string& /*text*/) {
        return is_typed() || added(out_.real(name_, value));
    }
    bool string(const std::string& value) { return is_typed() || added(out_.text(name_, value)); }
    static bool binary(const nlohmann::json::binary_t& /*value*/) { return false; }
    bool start_object(std::size_t /*size*/) { return (enter(false) == 0 && merges_) || added(out_.object(name_)); }
    bool end_object() { return (leave() == 0 && merges_) || added(out_.end()); }
    bool start_array(std::size_t /*size*/) { return enter(true) >= 0 && added(out_.array(name_)); }
    bool end_array() { return leave() >= 0 && added(out_.end()); }
    bool key(const std::string& name) {
        name_ = path_.size() == 1 && merges_ ? mongo_field(name) : name;
        path_.back().name = name;
        return name.find('\0') == std::string::npos;
    }
    static bool parse_error(std::size_t /*at*/, const std::string& /*token*/,
                            const nlohmann::json::exception& /*why*/) {
        return false;
    }

  private:
    struct Place {
        bool is_array = false;
        std::int64_t index = -1;  // of the value that is being read
        std::string name = {};
    };

    JsonToBson(Bson& out, std::string name, bool merges, std::span<const TypedMember> typed)
        : out_(out), name_(std::move(name)), merges_(merges), typed_(typed) {}
    static bool added(const Bson& /*out*/) { return true; }

    // Both return the depth of the object or array itself.
    std::ptrdiff_t enter(bool is_array) {
        if (!path_.empty()) path_.back().index++;
        path_.push_back({is_array});
        return std::ssize(path_) - 1;
    }
    std::ptrdiff_t leave() {
        path_.pop_back();
        return std::ssize(path_);
    }

    // Called once for each scalar. True: it was added, with its column's type.
    bool is_typed() {
        if (!path_.empty()) path_.back().index++;
        const auto found = std::ranges::find_if(typed_, [this](const TypedMember& one) {
            return std::ranges::equal(*one.path, path_, [](const record::PathStep& step, const Place& place) {
                return place.is_array ? step.index == place.index : step.index < 0 && step.name == place.name;
            });
        });
        if (found == typed_.end()) return false;
        return added(found->digits.empty() ? out_.date(name_, found->ms) : out_.decimal(name_, found->digits));
    }

    Bson& out_;
    std::string name_;
    const bool merges_;
    const std::span<const TypedMember> typed_;
    std::vector<Place> path_;
};

void add_scalar(Bson& out, std::string_view name, Type type, const store::Value& value) {
    if (value.type == store::ValueType::null)
        out.null(name);
    else if (value.type == store::ValueType::real)
        out.real(name, value.real);
    else if (value.type == store::ValueType::text)
        out.text(name, value.text);
    else if (value.type == store::ValueType::blob)
        out.binary(name, value.text);
    else if (type == Type::timestamp)
        out.date(name, value.integer);
    else if (type == Type::boolean)
        out.boolean(name, value.integer != 0);
    else
        out.integer(name, value.integer);
}

// Returns the twelve bytes of a key such as {"$oid": "..."}, or with `takes_digits` of its 24 hex digits alone.
// Capitals are left as text, because two keys must not become one.
std::optional<std::string> object_id_of(Type type, std::string_view key, bool takes_digits) {
    JsonCursor in(key);
    std::string digits(takes_digits ? key : "");
    if (type == Type::json && in.take('{') && in.name() == "$oid") {
        digits = in.text().value_or("");
        if (!in.take('}')) return std::nullopt;
    }
    if (digits.size() != 24 || digits.find_first_not_of("0123456789abcdef") != std::string::npos) return std::nullopt;
    return from_hex(digits);
}

// Null: the document has nothing there.
const nlohmann::json* member_at(const nlohmann::json& document, const std::vector<record::PathStep>& path) {
    const nlohmann::json* at = &document;
    for (const record::PathStep& step : path) {
        const std::string name = at == &document ? mongo_field(step.name) : step.name;
        const auto index = static_cast<std::size_t>(step.index);
        if (step.index >= 0 ? !at->is_array() || index >= at->size() : !at->contains(name)) return nullptr;
        at = step.index >= 0 ? &(*at)[index] : &(*at)[name];
    }
    return at;
}

struct BsonReading {
    TargetType type;
    std::optional<std::string> text = {};  // in the form of meaning.h
};

// `value` is in relaxed Extended JSON. A JSON column is not read back, because its own members could have names such as
// $date.
BsonReading reading_of(const nlohmann::json* value, Type from) {
    const auto text_at = [value](const char* path) {
        const nlohmann::json::json_pointer pointer(path);
        const bool is_there = value->contains(pointer) && value->at(pointer).is_string();
        return is_there ? std::optional(value->at(pointer).get<std::string>()) : std::nullopt;
    };
    if (value == nullptr || value->is_null()) return {{from == Type::json ? Domain::other : Domain::text, "BSON"}};
    if (from == Type::json) return {{Domain::other, "BSON"}, ""};
    if (value->is_string()) return {{Domain::text, "string"}, text_at("")};
    if (value->is_boolean()) return {{Domain::boolean, "bool"}, *value == true ? "1" : "0"};
    if (value->is_number()) return {{Domain::number, "number"}, json_text(*value)};
    if (auto digits = text_at("/$numberDecimal")) return {{Domain::number, "decimal"}, std::move(digits)};
    if (const auto base64 = text_at("/$binary/base64")) return {{Domain::bytes, "binData"}, bytes_of_base64(*base64)};
    const auto digits = text_at("/$date/$numberLong");
    const auto ms = digits ? number_from<std::int64_t>(*digits) : record::parse_rfc3339(text_at("/$date").value_or(""));
    if (!ms) return {{Domain::other, "BSON"}, ""};
    return {{Domain::instant, "date", 3}, record::ExactNumber(*ms, -3).digits()};
}

class MongoTarget final : public Target {
  public:
    explicit MongoTarget(const Sink& sink) : sink_(sink), run_(static_cast<std::int64_t>(sink.run)) {}

    Result<std::optional<Position>> begin() override {
        TRY(server_.connect(sink_.connection));
        if (sink_.relation.kind == Relation::Kind::keyed && !sink_.overwrites) TRY(check_owner());
        if (sink_.relation.kind == Relation::Kind::events) is_time_series_ = TRY(is_time_series());
        if (is_time_series_ && has_key())
            return Error{Errc::unsupported, "KEY cannot replace the documents of a time series collection"};
        has_object_ids_ = TRY(infer_object_ids());
        Bson claim = command("findAndModify", "weir_sinks");
        claim.boolean("upsert", true).object("query").text("_id", sink_.id);
        add_not_newer(claim).end();
        claim.object("update").object("$setOnInsert").boolean("object_ids", has_object_ids_).end();
        claim.object("$set").text("sink", sink_.name);
        claim.integer("_weir.log", sink_.log).integer("_weir.run", run_);
        const nlohmann::json reply = TRY(server_.run(claim));
        const auto before = reply.find("value");
        if (before == reply.end() || !before->is_object()) return std::optional<Position>();
        has_object_ids_ = before->value("object_ids", nlohmann::json()) == true;
        if (sink_.relation.kind == Relation::Kind::keyed || sink_.deletes_on_tombstone)
            marks_until_us_ = clock_.monotonic_us() + mongo_marks_us;
        const auto position = before->find("position");
        const bool is_ours = before->value("epoch", nlohmann::json()) == sink_.epoch && position != before->end();
        position_ = is_ours && position->is_string() ? position->get<std::string>() : "";
        return stored_position(position_);
    }

    Status write(const Batch& batch) override {
        // After a restore, the next run would write this batch again, and a time series would keep both copies.
        if (is_time_series_) TRY(move_position(position_));
        if (!batch.rows.empty()) TRY(has_key() ? replace(batch) : insert(batch.rows));
        return move_position(batch.after.text());
    }

    Status check_not_restored() override { return move_position(position_); }

    Status sweep(const std::string& pass, std::int64_t kept_before_ms) override {
        kept_before_ms_ = kept_before_ms;
        swept_pass_ = pass;
        Bson change = command(has_marks() ? "update" : "delete", sink_.target);
        change.array(has_marks() ? "updates" : "deletes").object("").object("q");
        change.object("_weir.pass").text("$ne", pass).end();
        change.object("_weir.window").integer("$gte", kept_before_ms).end();
        add_not_newer(change).end();
        if (!has_marks()) return send(change.integer("limit", 0));
        change.boolean("multi", true).array("u").object("").object("$replaceWith").text("_id", "$_id");
        add_version(change, pass, 0, true);
        return send(change);
    }

    Status maintain() override {
        if (!has_marks() || clock_.monotonic_us() < marks_until_us_) return {};
        marks_until_us_ = 0;
        Bson remove = command("delete", sink_.target);
        remove.array("deletes").object("").integer("limit", 0).object("q").boolean("_weir.deleted", true);
        add_not_newer(remove).end().end();
        remove.object("").integer("limit", 0).object("q").object("_weir.run").integer("$ne", run_).end();
        remove.object("_weir.pass").text("$ne", swept_pass_).end();  // an earlier run may have begun it
        remove.object("_weir.window").integer("$gte", kept_before_ms_).end();
        return send(add_not_newer(remove));
    }

    Status describe(std::span<const Row> rows, MeaningCheck& check, const OnContent& on_row) override {
        Bson all;
        all.array("documents");
        for (const Row& row : rows) {
            TRY(add_id(all.object(""), row));
            TRY(add_members(all, row));
            all.end();
        }
        nlohmann::json read = Mongo::json_of(all.finish());
        if (!read.contains("documents")) return Error{Errc::invalid_argument, "the document is not valid BSON"};
        nlohmann::json& documents = read["documents"];
        for (std::size_t r = 0; r < rows.size() && r < documents.size(); r++)
            if (!rows[r].is_deleted && !agrees(rows[r], documents[r], check)) documents[r][wrong_meaning_mark] = true;
        return show(documents, on_row);
    }

    Status scan(std::int64_t from_ms, const OnContent& on_row) override {
        constexpr std::int64_t documents_max = 2'000;
        Bson ask;
        ask.text("find", sink_.target).integer("batchSize", documents_max).object("filter");
        ask.object("_weir.deleted").boolean("$ne", true).end();
        ask.object("_weir.window").object("$not").integer("$lt", from_ms);
        for (const char* batch = "firstBatch"; true; batch = "nextBatch") {
            nlohmann::json reply = TRY(server_.run(ask));
            nlohmann::json& cursor = reply["cursor"];
            if (!cursor.contains(batch) || !cursor["id"].is_number_integer())
                return Mongo::failure("the reply cannot be read");
            TRY(show(cursor[batch], on_row));
            if (cursor["id"] == 0) return {};
            (ask = Bson()).integer("getMore", cursor["id"].get<std::int64_t>()).text("collection", sink_.target);
            ask.integer("batchSize", documents_max);
        }
    }

    bool has_places() const override { return !has_key(); }

  private:
    bool has_key() const { return sink_.relation.kind == Relation::Kind::keyed || !sink_.relation.key.empty(); }

    // An event is copied as it was sent. Only its times and decimals are converted.
    bool agrees(const Row& row, const nlohmann::json& document, MeaningCheck& check) const {
        const bool is_event = sink_.relation.kind == Relation::Kind::events;
        bool is_same = true;
        for (std::size_t c = 0; c < sink_.relation.columns.size(); c++) {
            const Column& column = sink_.relation.columns[c];
            if (is_event &&
                (!column.path || (column.type != Type::timestamp && column.subtype != record::Subtype::decimal)))
                continue;
            const nlohmann::json* const member =
                member_at(document, is_event ? *column.path : std::vector{record::PathStep{column.name}});
            if (is_event && (member == nullptr || !member->is_object() || row.values[c].type == store::ValueType::null))
                continue;
            const BsonReading read = reading_of(member, column.type);
            is_same = check.agrees(column, row.values[c], read.type, read.text) && is_same;
        }
        return is_same;
    }

    Status show(nlohmann::json& documents, const OnContent& on_row) const {
        const std::string own = sink_.id + '-' + sink_.origin + '-';
        for (nlohmann::json& document : documents) {
            if (!document.is_object()) return Mongo::failure("the reply cannot be read");
            document.erase("_weir");
            std::string key = json_text(document["_id"]);
            if (!has_key() && key.compare(1, own.size(), own) == 0) {
                key = key.substr(1 + own.size(), key.size() - 2 - own.size());
                std::ranges::replace(key, '-', ':');
            }
            TRY(on_row(key, json_text(document)));
        }
        return {};
    }

    bool has_marks() const { return marks_until_us_ != 0; }

    // `query` has an open object of conditions.
    Result<bool> finds(Bson& query) { return TRY(server_.run(query)).value("n", nlohmann::json()) != 0; }

    Result<bool> has_run_before() {
        Bson own;
        return finds(own.text("count", "weir_sinks").object("query").text("_id", sink_.id));
    }

    // Whether keys of 24 hex digits name ObjectIds. The first run decides, so that a key always names one document.
    Result<bool> infer_object_ids() {
        const Relation& relation = sink_.relation;
        if (sink_.created_in < since::sinks_write_object_ids || relation.key.size() != 1) return false;
        if (relation.columns[relation.key[0]].type != Type::text || TRY(has_run_before())) return false;
        Bson ids, texts;
        ids.text("count", sink_.target).integer("limit", 1).object("query").object("_id").text("$type", "objectId");
        texts.text("count", sink_.target).integer("limit", 1).object("query").object("_id");
        return TRY(finds(ids)) && !TRY(finds(texts.text("$regex", "^[0-9a-f]{24}$")));
    }

    // Only before the sink's first run.
    Status check_owner() {
        Bson foreign;
        foreign.text("count", sink_.target)
            .integer("limit", 1)
            .object("query")
            .object("_weir")
            .boolean("$exists", false);
        if (TRY(has_run_before()) || !TRY(finds(foreign))) return {};
        return has_foreign_rows(sink_, "replace or delete those that have one of its keys");
    }

    static Bson command(const char* name, const std::string& collection) {
        Bson out;
        out.text(name, collection).object("writeConcern").text("w", "majority").integer("wtimeout", 30'000).end();
        return out;
    }

    // A condition: no later run has written the document.
    Bson& add_not_newer(Bson& query) const {
        query.array("$or").object("").object("_weir.log").integer("$ne", sink_.log).end().end();
        return query.object("").object("_weir.run").integer("$lte", run_).end().end().end();
    }

    void add_version(Bson& document, const std::string& pass, std::int64_t window_ms, bool is_deleted) const {
        document.object("_weir").integer("log", sink_.log).integer("run", run_).text("pass", pass);
        if (is_deleted)
            document.boolean("deleted", true).end();
        else
            document.integer("window", window_ms).end();
    }

    // Also checks that this is still the newest run, and that no restore has moved the position back. The client
    // reconnects by itself, so a restore need not cause any other failure.
    Status move_position(std::string after) {
        const std::int64_t asked_us = clock_.monotonic_us();
        Bson update = command("update", "weir_sinks");
        update.array("updates").object("").object("q").text("_id", sink_.id).integer("_weir.log", sink_.log);
        if (!position_.empty()) update.text("position", position_);
        update.integer("_weir.run", run_).end();
        update.object("u").object("$set").text("epoch", sink_.epoch).text("position", after);
        if (TRY(server_.run(update)).value("n", nlohmann::json()) != 1) return superseded();
        position_ = std::move(after);
        checked_us_ = asked_us;
        return {};
    }

    Status send(Bson& change) {
        while (clock_.monotonic_us() - checked_us_ > mongo_write_us_max)
            TRY(move_position(position_));
        const nlohmann::json reply = TRY(server_.run(change));
        for (const nlohmann::json& error : reply.value("writeErrors", nlohmann::json::array())) {
            // Duplicate key, failed validation, and values or names that MongoDB does not store.
            constexpr std::array of_rows{11000, 121, 2,   15,    22,    52,    53,    55,
                                         56,    57,  171, 10334, 16755, 17280, 17419, 17420};
            const nlohmann::json code = error.value("code", nlohmann::json()),
                                 text = error.value("errmsg", nlohmann::json());
            const std::string message = text.is_string() ? text.get<std::string>() : "a write failed";
            if (code == 11000 && message.find(" index: _id_ ") != std::string::npos) {
                if (has_key()) return superseded();
                continue;  // an earlier run has written it
            }
            const bool is_of_rows = std::ranges::any_of(of_rows, [&code](int known) { return code == known; });
            return make_error(is_of_rows ? Errc::invalid_argument : Errc::io, "MongoDB: ", message);
        }
        return {};
    }

    Result<bool> is_time_series() {
        Bson list;  // with these options, the right to write the collection is enough
        list.integer("listCollections", 1).boolean("nameOnly", true).boolean("authorizedCollections", true);
        list.object("filter").text("name", sink_.target);
        const nlohmann::json found = TRY(server_.run(list));
        const auto type = "/cursor/firstBatch/0/type"_json_pointer;
        return found.contains(type) && found.at(type) == "timeseries";
    }

    std::string id_of(const Row& row) const {
        const std::string origin = row.origin.empty() ? sink_.origin : std::string(row.origin);
        return concat(sink_.id, '-', origin, '-', row.partition, '-', row.offset);
    }

    // The range of times lets MongoDB pass over most buckets.
    Result<std::set<std::string>> find_written(std::span<const Row> rows) {
        const auto times = std::ranges::minmax(rows, {}, &Row::time_ms);
        Bson find;
        find.text("distinct", sink_.target).text("key", "_id").object("query");
        find.object("_time").date("$gte", times.min.time_ms).date("$lte", times.max.time_ms).end();
        find.object("_id").array("$in");
        for (const Row& row : rows)
            find.text("", id_of(row));
        std::set<std::string> ids;
        for (const nlohmann::json& id : TRY(server_.run(find)).value("values", nlohmann::json::array()))
            if (id.is_string()) ids.insert(id.get<std::string>());
        return ids;
    }

    Status insert(std::span<const Row> rows) {
        const bool is_resent = !rows.front().origin.empty();
        const bool is_in_doubt = is_time_series_ && (rows_in_doubt_ > 0 || is_resent);
        const std::set<std::string> written = is_in_doubt ? TRY(find_written(rows)) : std::set<std::string>();
        if (written.size() < rows.size()) {
            if (const Status sent = insert_except(rows, written); !sent) {
                rows_in_doubt_ = std::max(rows_in_doubt_, rows.size());  // the runner sends them again, in halves
                return sent.error();
            }
        }
        if (!is_resent) rows_in_doubt_ -= std::min(rows_in_doubt_, rows.size());
        return {};
    }

    Status insert_except(std::span<const Row> rows, const std::set<std::string>& written) {
        Bson change = command("insert", sink_.target);
        change.boolean("ordered", false).array("documents");
        for (const Row& row : rows) {
            const std::string id = id_of(row);
            if (written.contains(id)) continue;
            TRY(add_members(change.object("").text("_id", id), row));
            change.end();
        }
        return send(change);
    }

    // All but _id and _weir.
    Status add_members(Bson& out, const Row& row) const {
        const std::vector<Column>& columns = sink_.relation.columns;
        if (row.is_deleted) return {};
        if (sink_.relation.kind == Relation::Kind::events) return add_event(out, row);
        for (std::size_t c = 0; c < columns.size(); c++) {
            if (columns[c].type == Type::json && record::is_json(row.values[c].text))
                TRY(JsonToBson::add(out, mongo_field(columns[c].name), row.values[c].text, false));
            else if (columns[c].subtype == record::Subtype::decimal && row.values[c].type == store::ValueType::text)
                out.decimal(mongo_field(columns[c].name), row.values[c].text);
            else if (const auto ms =
                         columns[c].type == Type::timestamp ? record::parse_rfc3339(row.values[c].text) : std::nullopt)
                out.date(mongo_field(columns[c].name), *ms);  // a time with microseconds comes as text
            else
                add_scalar(out, mongo_field(columns[c].name), columns[c].type, row.values[c]);
        }
        return {};
    }

    Status add_event(Bson& out, const Row& row) const {
        const std::vector<Column>& columns = sink_.relation.columns;
        std::vector<TypedMember> typed;
        for (std::size_t c = 0; c < columns.size(); c++) {
            const store::Value& value = row.values[c];
            if (!columns[c].path) continue;
            const std::vector<record::PathStep>* path = &*columns[c].path;
            for (const record::ColumnPath& further : columns[c].further_paths)
                if (!record::has_value_at(row.json, *path)) path = &further.steps;
            if (columns[c].subtype == record::Subtype::decimal && value.type == store::ValueType::text)
                typed.push_back({path, 0, value.text});
            if (columns[c].type != Type::timestamp || sink_.created_in < since::sinks_write_bson_dates) continue;
            // A time with microseconds comes as text.
            const auto ms = value.type == store::ValueType::integer ? value.integer : record::parse_rfc3339(value.text);
            if (ms) typed.push_back({path, *ms});
        }
        return JsonToBson::add(out.date("_time", row.time_ms), "value", row.json, true, typed);
    }

    Status add_id(Bson& out, const Row& row) const {
        const Relation& relation = sink_.relation;
        for (const std::size_t c : relation.key) {
            if (relation.kind == Relation::Kind::events && row.values[c].type == store::ValueType::null)
                return make_error(Errc::invalid_argument, "the key column ", relation.columns[c].name, " is NULL");
        }
        if (relation.key.size() != 1) {
            out.text("_id", has_key() ? std::string(row.key.value_or("")) : id_of(row));
            return {};
        }
        const Type type = relation.columns[relation.key[0]].type;
        const store::Value& key = row.values[relation.key[0]];
        const bool may_be_id = sink_.created_in >= since::sinks_write_object_ids && key.type == store::ValueType::text;
        if (const auto id = may_be_id ? object_id_of(type, key.text, has_object_ids_) : std::nullopt)
            out.object_id("_id", *id);
        else
            add_scalar(out, "_id", type, key);
        return {};
    }

    Status add_query(Bson& out, const Row& row) const {
        TRY(add_id(out.object("").object("q"), row));
        add_not_newer(out).end();
        return {};
    }

    Status replace(const Batch& batch) {
        Bson update = command("update", sink_.target), remove = command("delete", sink_.target);
        update.array("updates");
        remove.array("deletes");
        std::size_t removed = 0;
        // Deletions are sent first, so each must be the last event of its key.
        const std::vector<Row> last = sink_.deletes_on_tombstone ? last_of_each_key(batch.rows) : std::vector<Row>();
        const std::span<const Row> rows = last.empty() ? batch.rows : std::span(last);
        for (const Row& row : rows) {
            if (row.is_deleted && !has_marks()) {
                TRY(add_query(remove, row));
                remove.integer("limit", 1).end();
                removed++;
                continue;
            }
            TRY(add_query(update, row));
            update.boolean("upsert", true).object("u");
            add_version(update, batch.pass, row.time_ms, row.is_deleted);
            TRY(add_members(update, row));
            update.end().end();
        }
        if (removed > 0) TRY(send(remove));
        return removed < rows.size() ? send(update) : Status();
    }

    const Sink& sink_;
    const std::int64_t run_;
    os::RealClock clock_;
    Mongo server_;
    std::string position_;
    std::int64_t checked_us_ = INT64_MIN / 2;
    std::int64_t marks_until_us_ = 0;  // 0: no older run can write
    std::int64_t kept_before_ms_ = INT64_MAX;
    std::string swept_pass_;
    bool is_time_series_ = false;
    bool has_object_ids_ = false;  // see infer_object_ids()
    // So many of the next events may be in the collection. At first, that is the last batch of the run before.
    std::size_t rows_in_doubt_ = Traits().rows_max;
};

}  // namespace

std::unique_ptr<Target> mongo_target(const Sink& sink) {
    return std::make_unique<MongoTarget>(sink);
}

Result<std::string> test_mongo(const connection::Connection& connection) {
    Mongo server;
    TRY(server.connect(connection));
    Bson update, version;  // the update finds nothing, but needs the right to write
    update.text("update", "weir_sinks").array("updates").object("").object("q").text("_id", "").end().object("u");
    TRY(server.run(update));
    const nlohmann::json number = TRY(server.run(version.integer("buildInfo", 1))).value("version", nlohmann::json());
    return "MongoDB " + (number.is_string() ? number.get<std::string>() : "");
}

}  // namespace weir::adapters
