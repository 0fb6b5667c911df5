// An S3 bucket as a file store, with requests signed by AWS Signature Version 4.
#include "adapters/file_store.h"
#include "adapters/files/descriptor.h"
#include "adapters/files/s3_keys.h"
#include "adapters/files/s3_xml.h"
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "connection/http_client.h"
#include "os/clock.h"
#include "os/digest.h"
#include "os/md5.h"
#include "record/time.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <fcntl.h>
#include <optional>
#include <sys/statvfs.h>
#include <utility>

namespace weir::adapters {
namespace {

// Of a listing's page, or a file that is read into memory. An object of the archive can have the largest entry.
constexpr std::size_t s3_read_bytes_max = limits::entry_bytes_max + 16 * limits::mib;

// A download must leave room for the log: 5% of the disk, but between 160 MiB and 1 GiB. The share is below the 10%
// that RETAIN ... MIN keeps free, so that this free space can hold downloads.
Status check_room_for_download(const StoredFile& file, const std::string& scratch_dir) {
    struct statvfs disk {};
    if (::statvfs(scratch_dir.c_str(), &disk) != 0) return {};
    const std::uint64_t free_bytes = disk.f_bavail * disk.f_frsize;
    const std::uint64_t needed_bytes =
        static_cast<std::uint64_t>(file.bytes) +
        std::clamp<std::uint64_t>(disk.f_blocks * disk.f_frsize / 20, 160 * limits::mib, 1024 * limits::mib);
    if (free_bytes >= needed_bytes) return {};
    return make_error(Errc::io, "the data directory's disk has no room to download ", file.path, ": it has ",
                      free_bytes / limits::mib, " MiB free, and needs ", needed_bytes / limits::mib + 1,
                      " MiB. Free some space");
}

// XML cannot hold every key, so listings are asked to encode them as forms do. Not every server does.
std::string listed_key(const XmlResponse& page, const XmlFields& item) {
    std::string key = item["Key"];
    if (page.fields["EncodingType"] != "url") return key;
    std::ranges::replace(key, '+', ' ');
    return percent_decoded(key);
}

// Where a page of a listing begins. A store that knows only the first version of ListObjects gives no token, and goes
// on after a marker, which is the last key so far.
struct ListingStart {
    std::string token = {}, marker = {};  // at most one of them

    // The parameters stand in the order that the signature needs.
    std::string query(const std::string& prefix) const {
        return concat(token.empty() ? "" : concat("continuation-token=", percent_encoded(token), '&'),
                      "encoding-type=url&", marker.empty() ? "list-type=2" : "marker=" + percent_encoded(marker),
                      "&prefix=", percent_encoded(prefix));
    }

    // Returns nothing if `page`, which began here, is the last one. Errors: io.
    Result<std::optional<ListingStart>> next(const XmlResponse& page) const {
        const auto is_old = [&](const XmlFields& item) { return listed_key(page, item) <= marker; };
        if (!marker.empty() && std::ranges::any_of(page.items, is_old))
            return Error{Errc::io, "the store gives no continuation token, and ignores the marker"};
        if (same_text(trimmed(page.fields["IsTruncated"]), "false")) return std::optional<ListingStart>();
        const std::string given = marker.empty() ? page.fields["NextContinuationToken"] : "";
        if (!given.empty() && given == token) return Error{Errc::io, "the store repeats its continuation token"};
        if (!given.empty()) return std::optional(ListingStart{.token = given});
        const auto key_of = [&page](const XmlFields& item) { return listed_key(page, item); };
        if (page.items.empty() || key_of(page.items.back()).empty() || !std::ranges::is_sorted(page.items, {}, key_of))
            return Error{Errc::io, "the store says that there is more, but gives neither a token nor keys in order"};
        return std::optional(ListingStart{.marker = key_of(page.items.back())});
    }
};

// The code `overloaded` stands for an error that passes although its status does not say so.
Errc s3_error_code(const connection::HttpResponse& response, bool is_if_absent, Errc refused) {
    const int status = response.status;
    const std::string code = read_xml_response(response.body).fields["Code"];
    if (code == "RequestTimeout" || code == "ConditionalRequestConflict" || code == "OperationAborted")
        return Errc::overloaded;
    const bool names_condition = lower_ascii(response.body).find("if-none-match") != std::string::npos;
    if (is_if_absent && (status == 501 || (status == 400 && (code == "NotImplemented" || names_condition))))
        return Errc::unsupported;
    if (status == 412) return is_if_absent ? Errc::already_exists : Errc::not_found;
    if (status == 404 && code != "NoSuchBucket") return Errc::not_found;
    return status == 400 || status == 403 ? refused : Errc::io;
}

// A misconfigured proxy can answer any request with 200. So each request has a check that the response came from S3.
using S3Proof = std::function<bool(const connection::HttpResponse&)>;

std::string etag_of(const connection::HttpResponse& response) {
    const auto tag = response.headers.find("etag");
    return tag == response.headers.end() ? "" : tag->second;
}

// An ETag need not be an MD5, so its value is not checked. A web server's default page also has an ETag, but its body
// is neither empty nor XML.
bool proves_put(const connection::HttpResponse& response) {
    return !etag_of(response).empty() && (trimmed(response.body).empty() || response.body.starts_with("<?xml"));
}

bool proves_delete(const connection::HttpResponse& response) {
    return response.status == 204 || response.headers.contains("x-amz-request-id");
}

class S3Store final : public FileStore {
  public:
    S3Store(const AwsSettings& settings, const connection::OnRetry& on_retry,
            std::function<Result<S3Keys>()> given_keys = {})
        : bucket_(settings.bucket().parts.hosts),
          prefix_(percent_decoded(settings.bucket().parts.path)),
          region_(settings.region()),
          origin_(s3_origin(settings.bucket().parts, settings.s3_endpoint(), region_)),
          kms_key_id_(settings.bucket().kms_key_id),
          key_source_(settings, on_retry),
          given_keys_(std::move(given_keys)),
          client_(origin_, settings.bucket().ca_file,
                  {.uses_proxy = settings.bucket().uses_environment,
                   .on_retry = on_retry,
                   .outbound = settings.bucket().outbound}) {
        if (!prefix_.ends_with('/')) prefix_ += '/';
        prefix_.erase(0, 1);
        bucket_path_ =
            has_bucket_in_host(settings.bucket().parts, settings.s3_endpoint()) ? "" : '/' + percent_encoded(bucket_);
    }

    Status put(const std::string& path, std::string bytes, Put mode) override {
        connection::HttpRequest request{
            "PUT", target_of(path), {{"content-type", "application/octet-stream"}}, std::move(bytes)};
        // A bucket with Object Lock takes no file without a checksum. This is the one that all stores know.
        if (const std::string sum = os::md5(request.body); !sum.empty())
            request.headers["content-md5"] = to_base64(sum);
        request.expects_continue = true;
        if (mode == Put::if_absent) request.headers["if-none-match"] = "*";
        if (!kms_key_id_.empty()) {
            request.headers["x-amz-server-side-encryption"] = "aws:kms";
            request.headers["x-amz-server-side-encryption-aws-kms-key-id"] = kms_key_id_;
        }
        return send(std::move(request), path, proves_put);
    }

    Result<std::string> get(const std::string& path) override { return fetch(target_of(path), path); }

    Status remove(const std::string& path) override {
        Status removed = send({"DELETE", target_of(path)}, path, proves_delete);
        return !removed && removed.error().code == Errc::not_found ? Status() : removed;
    }

    Status list(const std::string& prefix, const std::function<Status(const StoredFile&)>& on_file,
                const std::function<Status(const Obstacle&)>& /*on_obstacle*/) override {
        for (std::optional<ListingStart> start = ListingStart(); start;) {
            const std::string target = concat(bucket_path_, "/?", start->query(prefix_ + prefix));
            const XmlResponse page = read_xml_response(TRY(fetch(target, prefix)), "Contents");
            if (!page.is_well_formed || page.fields["IsTruncated"].empty())
                return make_error(Errc::io, origin_, " does not answer as S3 does");
            start = TRY(prefixed(start->next(page), "S3: the listing of ", uri(prefix), " is not complete: "));
            for (const XmlFields& item : page.items) {
                const std::string key = listed_key(page, item);
                if (!key.starts_with(prefix_) || key.ends_with('/')) continue;
                TRY(on_file({.path = key.substr(prefix_.size()),
                             .version = item["ETag"],
                             .bytes = leading_number<std::int64_t>(item["Size"]),
                             .changed_ms = record::parse_time(item["LastModified"]).value_or(0)}));
            }
        }
        return {};
    }

    Result<int> open(const StoredFile& file, const std::string& scratch_dir) override {
        TRY(check_room_for_download(file, scratch_dir));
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
        request.on_attempt = [&](const connection::HttpHeaders&) {
            return ::ftruncate(copy.get(), 0) == 0 && ::lseek(copy.get(), 0, SEEK_SET) == 0 ? Status() : failure();
        };
        const auto is_that_file = [&](const connection::HttpResponse& response) {
            const std::int64_t bytes = ::lseek(copy.get(), 0, SEEK_CUR);
            if (file.version.empty()) return bytes > 0 || !etag_of(response).empty();
            return bytes == file.bytes || etag_of(response).ends_with(file.version);
        };
        TRY(send(std::move(request), file.path, is_that_file, Errc::forbidden));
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
        request.on_attempt = [&body](const connection::HttpHeaders&) {
            body.clear();
            return Status();
        };
        TRY(send(std::move(request), path, [&body](const connection::HttpResponse& response) {
            return !body.empty() || !etag_of(response).empty();
        }));
        return body;
    }

    // `refused`: the code for 400 and 403, as for an object that is archived or is encrypted with another key.
    Status send(connection::HttpRequest request, const std::string& path, const S3Proof& is_proven,
                Errc refused = Errc::io) {
        const SignedRequest covered{
            origin_, request.method, request.target, os::hex_of(sha256_.of(request.body)), region_, "s3"};
        const bool is_if_absent = request.headers.contains("if-none-match");
        S3Keys keys;
        request.on_attempt = [&, reset = std::move(request.on_attempt)](connection::HttpHeaders& headers) -> Status {
            keys = TRY(given_keys_ ? given_keys_() : key_source_.keys(os::RealClock().wall_ms()));
            sign_request(covered, keys, headers);
            return reset ? reset(headers) : Status();
        };
        const auto explain = [&](const connection::HttpResponse& response) {
            const XmlFields error = read_xml_response(response.body).fields;
            return Error{s3_error_code(response, is_if_absent, refused),
                         concat("S3: ", covered.method, ' ', uri(path), ": ", response.status, ' ', error["Code"], ": ",
                                keys.without_secrets(error["Message"]), advice_on(response, error))};
        };
        request.explain = explain;
        const connection::HttpResponse response = TRY(client_.send(std::move(request)));
        if (response.is_success()) {
            if (is_proven(response)) return {};
            return make_error(Errc::io, "S3: ", covered.method, ' ', uri(path), ": ", origin_, " answered ",
                              response.status,
                              ", but not as S3 does, so the request counts as failed. Check the endpoint, and that a "
                              "proxy passes requests on to the bucket and keeps the ETag of its responses");
        }
        Error failure = explain(response);
        if (failure.code == Errc::overloaded) failure.code = Errc::io;
        return failure;
    }

    std::string advice_on(const connection::HttpResponse& response, const XmlFields& error) const {
        if (error["Code"] == "InvalidObjectState") return ". It is archived: restore it";
        const auto header = response.headers.find("x-amz-bucket-region");
        const std::string region = header != response.headers.end() ? header->second : error["Region"];
        if (region.empty() || region == region_ || !is_word_with(region, "-_")) return {};
        return concat(". The bucket is in ", region, ", not in ", region_, ": put region=", region, " into the url");
    }

    const std::string bucket_;
    std::string prefix_;       // "", or ends with a slash
    std::string bucket_path_;  // "": the bucket is part of the host name
    const std::string region_, origin_, kms_key_id_;
    S3KeySource key_source_;
    const std::function<Result<S3Keys>()> given_keys_;
    connection::HttpClient client_;
    os::Sha256 sha256_;
};

}  // namespace

std::unique_ptr<FileStore> s3_store(const connection::Connection& connection, const connection::OnRetry& on_retry) {
    return std::make_unique<S3Store>(AwsSettings(connection), on_retry);
}

std::unique_ptr<FileStore> s3_store_with_keys(const connection::Connection& connection,
                                              const connection::OnRetry& on_retry,
                                              std::function<Result<S3Keys>()> keys) {
    return std::make_unique<S3Store>(AwsSettings(connection), on_retry, std::move(keys));
}

std::string s3_location(const connection::Connection& connection) {
    const std::string endpoint = lower_ascii(AwsSettings(connection).s3_endpoint());
    const bool is_amazon = endpoint.empty() || endpoint.ends_with(".amazonaws.com");  // AWS bucket names are global
    const std::string path = percent_decoded(connection.parts.path);
    return concat(is_amazon ? "" : endpoint.substr(endpoint.find('/') + 1), '/', connection.parts.hosts, path,
                  path.ends_with('/') ? "" : "/");
}

std::map<std::string, std::string> s3_reader_settings(const connection::Connection& connection) {
    const AwsSettings aws(connection);
    const std::string region = aws.region();
    std::map<std::string, std::string> settings{
        {"s3.region", region},
        {"client.region", region},
        {"s3.path-style-access", has_bucket_in_host(aws.bucket().parts, aws.s3_endpoint()) ? "false" : "true"}};
    // ClickHouse appends the bucket to the endpoint as it is.
    if (!aws.s3_endpoint().empty()) settings["s3.endpoint"] = aws.s3_endpoint() + '/';
    if (!aws.s3_endpoint().empty() && has_bucket_in_host(aws.bucket().parts, aws.s3_endpoint()))
        settings["s3.force-virtual-addressing"] = "true";
    if (!connection.reader_key_id.empty())
        settings.insert(
            {{"s3.access-key-id", connection.reader_key_id}, {"s3.secret-access-key", connection.reader_secret}});
    return settings;
}

}  // namespace weir::adapters
