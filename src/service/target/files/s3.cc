// An S3 bucket as a file store, with requests signed by AWS Signature Version 4.
#include "base/encodings.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "connection/http_client.h"
#include "os/clock.h"
#include "os/digest.h"
#include "os/hmac.h"
#include "record/time.h"
#include "target/file_store.h"
#include "target/files/descriptor.h"
#include "target/files/s3_keys.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <cstring>
#include <fcntl.h>
#include <optional>
#include <sys/statvfs.h>
#include <system_error>
#include <utility>

namespace weir::target {
namespace {

constexpr std::size_t s3_read_bytes_max = 64 * limits::mib;  // of a listing's page, or a file that is read into memory
constexpr std::uint64_t scratch_reserve_bytes = 1ull << 30;  // a download leaves this much of the disk to the log

// The text of the first such element, with its entities as they are.
std::string_view xml_text(std::string_view xml, const std::string& name) {
    const std::size_t open = xml.find('<' + name + '>');
    if (open == std::string_view::npos) return {};
    xml.remove_prefix(open + name.size() + 2);
    return xml.substr(0, xml.find("</" + name + '>'));
}

// Of "amp" or "#x9". nullopt: it is none, or no ASCII, which servers do not escape.
std::optional<char> xml_entity(std::string_view name) {
    constexpr auto named = std::to_array<std::pair<std::string_view, char>>(
        {{"amp", '&'}, {"lt", '<'}, {"gt", '>'}, {"quot", '"'}, {"apos", '\''}});
    for (const auto& [known, character] : named)
        if (name == known) return character;
    if (!name.starts_with('#')) return std::nullopt;
    const bool is_hex = name.starts_with("#x");
    std::int8_t code = 0;
    const char* const end = name.data() + name.size();
    const auto read = std::from_chars(name.data() + (is_hex ? 2 : 1), end, code, is_hex ? 16 : 10);
    return read.ec == std::errc() && read.ptr == end ? std::optional(static_cast<char>(code)) : std::nullopt;
}

// XML cannot hold every key, so listings are asked to encode them as forms do. Not every server does.
std::string listed_key(std::string_view item, bool is_encoded) {
    std::string key = xml_value(item, "Key");
    if (!is_encoded) return key;
    std::ranges::replace(key, '+', ' ');
    return percent_decoded(key);
}

std::string s3_region(const connection::Url& url) {
    return first_of(url.option("region"), "AWS_REGION", "us-east-1");
}

bool has_bucket_in_host(const connection::Url& url) {
    return url.option("endpoint").empty() &&
           url.hosts.find('.') == std::string::npos;  // a dot would not fit the certificate
}

std::string s3_origin(const connection::Url& url, const std::string& region) {
    std::string endpoint = url.option("endpoint");
    if (endpoint.ends_with('/')) endpoint.pop_back();
    if (!endpoint.empty()) return endpoint;
    return concat("https://", has_bucket_in_host(url) ? url.hosts + '.' : "", "s3.", region, ".amazonaws.com");
}

class S3Store final : public FileStore {
  public:
    explicit S3Store(const connection::Connection& connection)
        : bucket_(connection.parts.hosts),
          prefix_(percent_decoded(connection.parts.path)),
          region_(s3_region(connection.parts)),
          origin_(s3_origin(connection.parts, region_)),
          key_source_(connection, region_),
          client_(origin_, connection.ca_file) {
        if (!prefix_.ends_with('/')) prefix_ += '/';
        prefix_.erase(0, 1);
        bucket_path_ = has_bucket_in_host(connection.parts) ? "" : '/' + percent_encoded(bucket_);
    }

    Status put(const std::string& path, std::string bytes, Put mode) override {
        connection::HttpRequest request{
            "PUT", target_of(path), {{"content-type", "application/octet-stream"}}, std::move(bytes)};
        if (mode == Put::if_absent) request.headers["if-none-match"] = "*";
        return send(std::move(request), path);
    }

    Result<std::string> get(const std::string& path) override { return fetch(target_of(path), path); }

    Status remove(const std::string& path) override {
        Status removed = send({"DELETE", target_of(path)}, path);
        return !removed && removed.error().code == Errc::not_found ? Status() : removed;
    }

    Status list(const std::string& prefix, const std::function<Status(const StoredFile&)>& on_file,
                const std::function<Status(const Obstacle&)>& /*on_obstacle*/) override {
        std::string token;
        do {  // the parameters stand in the order that the signature needs
            const std::string query = (token.empty() ? "" : "continuation-token=" + percent_encoded(token) + '&') +
                                      "encoding-type=url&list-type=2&prefix=" + percent_encoded(prefix_ + prefix);
            const std::string page = TRY(fetch(bucket_path_ + "/?" + query, prefix));
            if (xml_text(page, "IsTruncated").empty())
                return make_error(Errc::io, origin_, " does not answer as S3 does");
            const bool is_encoded = xml_text(page, "EncodingType") == "url";
            for (std::size_t at = page.find("<Contents>"); at != std::string::npos;
                 at = page.find("<Contents>", at + 1)) {
                const std::string_view item = xml_text(std::string_view(page).substr(at), "Contents");
                const std::string key = listed_key(item, is_encoded);
                if (!key.starts_with(prefix_) || key.ends_with('/')) continue;
                const auto bytes = leading_number<std::int64_t>(xml_value(item, "Size"));
                TRY(on_file({key.substr(prefix_.size()), xml_value(item, "ETag"), bytes}));
            }
            token = xml_text(page, "IsTruncated") == "true" ? xml_value(page, "NextContinuationToken") : "";
        } while (!token.empty());
        return {};
    }

    Result<int> open(const StoredFile& file, const std::string& scratch_dir) override {
        struct statvfs disk {};
        if (::statvfs(scratch_dir.c_str(), &disk) == 0 &&
            disk.f_bavail * disk.f_frsize < static_cast<std::uint64_t>(file.bytes) + scratch_reserve_bytes)
            return make_error(Errc::io, "the data directory's disk has no room to download ", file.path);
        std::string name = scratch_dir + "/download-XXXXXX";
        Descriptor copy(::mkostemp(name.data(), O_CLOEXEC));
        const auto failure = [&] {
            return make_error(Errc::io, "cannot write to ", scratch_dir, ": ", std::strerror(errno));
        };
        if (copy.get() < 0) return failure();
        ::unlink(name.c_str());
        connection::HttpRequest request{"GET", target_of(file.path)};
        if (!file.version.empty()) request.headers["if-match"] = file.version;
        request.on_body = [&](std::string_view bytes) { return copy.write(bytes) ? Status() : failure(); };
        TRY(send(std::move(request), file.path, Errc::forbidden));
        ::lseek(copy.get(), 0, SEEK_SET);
        return copy.release();
    }

    std::string uri(const std::string& path) const override { return concat("s3://", bucket_, '/', prefix_, path); }

  private:
    std::string target_of(const std::string& path) const {
        return bucket_path_ + '/' + percent_encoded(prefix_ + path, "/");
    }

    Result<std::string> fetch(const std::string& target, const std::string& path) {
        std::string body;
        connection::HttpRequest request{"GET", target};
        request.on_body = [&](std::string_view bytes) {
            body += bytes;
            return body.size() <= s3_read_bytes_max ? Status() : make_error(Errc::io, uri(path), " is too large");
        };
        TRY(send(std::move(request), path));
        return body;
    }

    // `refused`: the code for 400 and 403, as for an object that is archived or is encrypted with another key.
    Status send(connection::HttpRequest request, const std::string& path, Errc refused = Errc::io) {
        const S3Keys keys = TRY(key_source_.keys(os::RealClock().wall_ms()));
        sign(request, keys);
        const std::string method = request.method;
        const connection::HttpResponse response = TRY(client_.send(std::move(request)));
        if (response.is_success()) return {};
        const std::string code = xml_value(response.body, "Code");
        Error failure{Errc::io, concat("S3: ", method, ' ', uri(path), ": ", response.status, ' ', code, ": ",
                                       keys.without_secrets(xml_value(response.body, "Message")))};
        if (response.status == 400 || response.status == 403) failure.code = refused;
        if (code == "InvalidObjectState") failure.detail += ". It is archived: restore it";
        if (response.status == 404 && code != "NoSuchBucket") failure.code = Errc::not_found;
        if (response.status == 412) failure.code = method == "PUT" ? Errc::already_exists : Errc::not_found;
        return failure;
    }

    void sign(connection::HttpRequest& request, const S3Keys& keys) {
        std::string time = record::format_rfc3339(os::RealClock().wall_ms()).substr(0, 19) + 'Z';
        std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
        const std::string day = time.substr(0, 8), scope = concat(day, '/', region_, "/s3/aws4_request");
        const std::string body_hash = os::hex_of(sha256_.of(request.body));
        request.headers.insert({{"host", origin_.substr(origin_.find("://") + 3)},
                                {"x-amz-content-sha256", body_hash},
                                {"x-amz-date", time}});
        if (!keys.token.empty()) request.headers["x-amz-security-token"] = keys.token;
        std::string lines, names;
        for (const auto& [name, value] : request.headers) {
            lines += name + ':' + value + '\n';
            names += (names.empty() ? "" : ";") + name;
        }
        std::string target = request.target;
        if (target.find('?') == std::string::npos) target += '?';
        target[target.find('?')] = '\n';
        const std::string canonical = request.method + '\n' + target + '\n' + lines + '\n' + names + '\n' + body_hash;
        const std::string signed_text =
            concat("AWS4-HMAC-SHA256\n", time, '\n', scope, '\n', os::hex_of(sha256_.of(canonical)));
        std::string key = "AWS4" + keys.secret;
        for (const std::string& part : {day, region_, std::string("s3"), std::string("aws4_request"), signed_text}) {
            const os::Digest digest = os::hmac_sha256(key, part);
            key.assign(digest.begin(), digest.end());
        }
        request.headers["authorization"] = concat("AWS4-HMAC-SHA256 Credential=", keys.id, '/', scope,
                                                  ", SignedHeaders=", names, ", Signature=", to_hex(key));
    }

    const std::string bucket_;
    std::string prefix_;       // "", or ends with a slash
    std::string bucket_path_;  // "": the bucket is part of the host name
    const std::string region_, origin_;
    S3KeySource key_source_;
    connection::HttpClient client_;
    os::Sha256 sha256_;
};

}  // namespace

std::string xml_value(std::string_view xml, const std::string& name) {
    std::string out;
    for (std::string_view text = xml_text(xml, name); !text.empty();) {
        const std::size_t end = text.front() == '&' ? text.find(';') : std::string_view::npos;
        const auto entity = end == std::string_view::npos ? std::nullopt : xml_entity(text.substr(1, end - 1));
        out += entity.value_or(text.front());
        text.remove_prefix(entity ? end + 1 : 1);
    }
    return out;
}

std::unique_ptr<FileStore> s3_store(const connection::Connection& connection) {
    return std::make_unique<S3Store>(connection);
}

std::map<std::string, std::string> s3_reader_settings(const connection::Connection& connection) {
    const connection::Url& url = connection.parts;
    const std::string region = s3_region(url);
    std::map<std::string, std::string> settings{{"s3.region", region},
                                                {"client.region", region},
                                                {"s3.path-style-access", has_bucket_in_host(url) ? "false" : "true"}};
    if (!url.option("endpoint").empty()) settings["s3.endpoint"] = s3_origin(url, region);
    if (!connection.reader_key_id.empty())
        settings.insert(
            {{"s3.access-key-id", connection.reader_key_id}, {"s3.secret-access-key", connection.reader_secret}});
    return settings;
}

}  // namespace weir::target
