#include "adapters/files/catalog_table.h"

#include "adapters/sinks/sinks.h"
#include "base/check.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/text.h"
#include "base/wire.h"
#include "os/address.h"
#include "os/clock.h"
#include "record/fingerprint.h"
#include "record/subtypes.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

namespace weir::adapters {
namespace {

constexpr int unknown_outcomes_max = 4;
constexpr std::int64_t look_after_ms = 500;
constexpr std::int64_t vended_keys_ms_max = 300'000;  // then they are asked for again, whenever they expire

std::string namespace_path(const std::vector<std::string>& levels) {
    return "namespaces/" + percent_encoded(join_with(levels, "\x1f"));
}

std::string commit_uuid(std::int64_t snapshot) {
    const std::string id(bytes_of(lei64(snapshot)));
    return record::uuid_of_text(to_hex(id) + to_hex(bytes_of(le64(record::fingerprint({}, id).hi)))).value_or("");
}

}  // namespace

std::string list_name_in_catalog(std::int64_t snapshot) {
    return concat("snap-", snapshot, "-1-", commit_uuid(snapshot), ".avro");
}

std::string manifest_name_in_catalog(std::int64_t snapshot, int number) {
    CHECK(number < manifests_of_snapshot_max);
    return concat(commit_uuid(snapshot), "-m", number, ".avro");
}

std::optional<std::int64_t> snapshot_of_own_list(std::string_view uri) {
    const std::string_view name = uri.substr(uri.rfind('/') + 1);
    const auto snapshot = leading_number<std::int64_t>(name.substr(name.find('-') + 1));
    return name == list_name_in_catalog(snapshot) ? std::optional(snapshot) : std::nullopt;
}

bool is_own_manifest_in_catalog(const Manifest& manifest) {
    for (int number = 0; number < manifests_of_snapshot_max; number++)
        if (manifest.uri.ends_with('/' + manifest_name_in_catalog(manifest.snapshot, number))) return true;
    return false;
}

CatalogTable::CatalogTable(const Sink& sink)
    : sink_(sink), client_(sink.connection, sink.on_retry), name_(sink.target) {
    for (std::size_t dot = name_.find('.'); dot != std::string::npos; dot = name_.find('.')) {
        namespace_.push_back(name_.substr(0, dot));
        name_.erase(0, dot + 1);
    }
}

std::string CatalogTable::tables_path() const {
    return namespace_path(namespace_) + "/tables";
}

Result<std::optional<std::string>> CatalogTable::load() {
    const RestCatalogClient::Answer answer = TRY(client_.send(concat(tables_path(), '/', percent_encoded(name_))));
    if (!answer.is_success() && answer.status != 404) return answer.failure;
    const std::string uuid = answer.is_success() ? answer.body.at("metadata").value("table-uuid", "") : "";
    if (store_ && uuid != uuid_) return make_error(Errc::recovering, "the table ", sink_.target, " was dropped");
    if (!answer.is_success()) return std::optional<std::string>();
    uuid_ = uuid;
    take_keys(answer.body);
    if (!store_) TRY(open_store(answer.body.at("metadata").at("location")));
    base_ = json_text(answer.body.at("metadata"));
    return std::optional(base_);
}

// Of the credentials, those with the longest prefix count.
void CatalogTable::take_keys(const Json& loaded) {
    access_ = client_.settings();
    token_ = string_member(loaded.value("config", Json()), "token");
    if (loaded.value("config", Json()).is_object()) access_.update(loaded.at("config"));
    const std::string location = plain_uri(loaded.at("metadata").at("location")) + '/';
    std::size_t longest = 0;
    for (const Json& credentials : loaded.value("storage-credentials", Json())) {
        const std::string prefix = plain_uri(credentials.at("prefix"));
        if (!location.starts_with(prefix) || prefix.size() < longest) continue;
        longest = prefix.size();
        access_.update(credentials.at("config"));
    }
    const std::int64_t now_ms = os::RealClock().wall_ms();
    const auto expires_ms = number_from<std::int64_t>(string_member(access_, "s3.session-token-expires-at-ms"));
    const std::int64_t life_ms = expires_ms ? std::max(*expires_ms, now_ms) - now_ms : INT64_MAX;
    renew_keys_ms_ = now_ms + std::min(life_ms / 2, vended_keys_ms_max);
}

// It leaves base_ as it is, because a commit may be under way.
Result<S3Keys> CatalogTable::keys() {
    if (os::RealClock().wall_ms() >= renew_keys_ms_) {
        const RestCatalogClient::Answer answer = TRY(client_.send(concat(tables_path(), '/', percent_encoded(name_))));
        if (!answer.is_success()) return answer.failure;
        try {
            take_keys(answer.body);
        } catch (const Json::exception& failure) {
            return make_error(Errc::io, "the catalog's credentials cannot be read: ", failure.what());
        }
    }
    S3Keys found{string_member(access_, "s3.access-key-id"), string_member(access_, "s3.secret-access-key"),
                 string_member(access_, "s3.session-token")};
    if (!found.id.empty() && !found.secret.empty() && os::is_host_text(found.id + found.token)) return found;
    return make_error(Errc::io, "the catalog hands out no keys for the files of ", sink_.target,
                      ". Allow that in the catalog, or give the connection a `storage` with a key of its own");
}

// A catalog cannot make the server write to a folder that the settings do not name.
Status CatalogTable::open_store(const std::string& location) {
    const std::string uri = plain_uri(location) + '/';
    connection::Connection storage = sink_.connection.storage_connection();
    const auto unreachable = [&](const char* advice) {
        return make_error(Errc::unsupported, "the catalog keeps the table ", sink_.target, " in ", location, advice);
    };
    if (uri.starts_with("file://")) {
        std::unique_ptr<FileStore> folder = storage.kind == connection::Kind::folder ? folder_store(storage) : nullptr;
        if (!folder || !uri.starts_with(folder->uri("")))
            return unreachable(". Set the connection's `storage` to a folder that contains it");
        root_ = folder->uri("");
        store_ = std::move(folder);
        return {};
    }
    const bool has_storage = !sink_.connection.storage.empty();
    const bool is_google = uri.starts_with("gs://") && !storage.parts.option("endpoint").empty();
    if ((!uri.starts_with("s3://") && !is_google) || storage.kind != connection::Kind::s3)
        return unreachable(". The connection's `storage` must reach that place with S3's protocol");
    const std::string bucket = uri.substr(5, uri.find('/', 5) - 5);
    std::string query = storage.parts.query;
    constexpr auto options = std::to_array<std::pair<const char*, const char*>>(
        {{"endpoint", "s3.endpoint"}, {"region", "s3.region"}, {"region", "client.region"}});
    for (const auto& [option, setting] : options) {  // the first of a name counts
        const std::string value = has_storage ? "" : string_member(access_, setting);
        if (!value.empty()) append_all(query, query.empty() ? "" : "&", option, '=', percent_encoded(value));
    }
    const auto checked = connection::make_connection("", concat("s3://", percent_encoded(bucket), '?', query));
    if (!checked) return unreachable(", and names an endpoint that is not valid. Set the connection's `storage`");
    storage.parts = {"s3", storage.parts.user, checked.value().parts.hosts, "", query};
    root_ = uri.substr(0, 5 + bucket.size() + 1);
    store_ = has_storage ? s3_store(storage, sink_.on_retry)
                         : s3_store_with_keys(storage, sink_.on_retry, [this] { return keys(); });
    return {};
}

std::optional<std::string> CatalogTable::path_of(const std::string& uri) const {
    const std::string plain = plain_uri(uri);
    if (!plain.starts_with(root_) || !check_path(plain.substr(root_.size()))) return std::nullopt;
    return plain.substr(root_.size());
}

Status CatalogTable::create(const TableMetadata& table) {
    // A namespace needs its parents.
    for (auto end = namespace_.begin(); end != namespace_.end();) {
        const std::vector<std::string> levels(namespace_.begin(), ++end);
        if (TRY(client_.send(namespace_path(levels))).status != 404) continue;
        const RestCatalogClient::Answer made =
            TRY(client_.send("namespaces", {{"namespace", levels}, {"properties", Json::object()}}));
        if (!made.is_success() && made.status != 409)
            return make_error(Errc::io, "the namespace ", join_with(levels, "."),
                              " cannot be created: ", made.failure.detail);
    }
    Json request = table.create_request(name_);
    RestCatalogClient::Answer answer = TRY(client_.send(tables_path(), request));
    // Some catalogs choose no place themselves.
    if (answer.status == 400 && !sink_.connection.storage.empty()) {
        Json placed = request;
        placed["location"] =
            file_store(sink_.connection.storage_connection())->uri(concat(join_with(namespace_, "/"), '/', name_));
        answer = TRY(client_.send(tables_path(), placed));
    }
    // The managed tables of Databricks take no partition transforms.
    if (Json& partitions = request["partition-spec"]["fields"]; answer.status == 400 && !partitions.empty()) {
        partitions.clear();
        if (TRY(client_.send(tables_path(), request)).is_success()) return {};
    }
    if (answer.is_success() || answer.status == 409) return {};
    return make_error(Errc::io, "the table ", sink_.target, " cannot be created: ", answer.failure.detail);
}

Result<CatalogTable::Outcome> CatalogTable::commit(const TableMetadata& next) {
    Json request = next.commit_request(TableMetadata(base_));
    request["identifier"] = {{"namespace", namespace_}, {"name", name_}};
    possible_commits_++;
    const auto answer = client_.send_once(concat(tables_path(), '/', percent_encoded(name_)), request, token_);
    if (!answer) return look_after(answer.error(), next);
    const int status = answer.value().status;
    if (status >= 500 || status == 408 || status == 429)
        return look_after(answer.value().failure, next, answer.value().retry_after_ms);
    unknown_outcomes_ = 0;
    // A gateway that repeats a successful commit gets a 409, so that status proves nothing.
    if (status == 409) return Outcome{};
    if (status >= 400) possible_commits_--;
    if (!answer.value().is_success()) return answer.value().failure;
    if (!answer.value().body.contains("metadata")) return Outcome{true};
    base_ = json_text(answer.value().body.at("metadata"));
    return Outcome{true, base_};
}

// A commit that is not there may still arrive. It and its repetition require the same parent, so only one succeeds.
Result<CatalogTable::Outcome> CatalogTable::look_after(const Error& failure, const TableMetadata& next,
                                                       std::int64_t retry_after_ms) {
    const bool adds_snapshot = next.current_list() != TableMetadata(base_).current_list();
    const std::int64_t pause_ms = look_after_ms << unknown_outcomes_++;
    if (sink_.on_retry)
        sink_.on_retry(
            {failure.detail, std::max(pause_ms, retry_after_ms), pause_ms - look_after_ms, retry_after_ms > 0});
    const std::optional<std::string> now = TRY(load());
    if (now && adds_snapshot && TableMetadata(*now).has_snapshot_with(next.current_list())) {
        unknown_outcomes_ = 0;
        return Outcome{true};
    }
    if (unknown_outcomes_ < unknown_outcomes_max) return Outcome{};
    return Error{Errc::io, failure.detail};
}

Result<std::string> test_iceberg_catalog(const connection::Connection& connection) {
    const RestCatalogClient::Answer answer = TRY(RestCatalogClient(connection, {}).send("namespaces"));
    if (!answer.is_success()) return answer.failure;
    return std::string("the catalog accepts the login, and lists its namespaces");
}

}  // namespace weir::adapters
