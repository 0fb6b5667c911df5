#include "server/connection_files.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/message.h"
#include "obs/log.h"
#include "os/digest.h"
#include "server/added_connections.h"
#include "tls/context.h"

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <unistd.h>
#include <utility>
#include <vector>

namespace weir::server {
namespace {

constexpr std::size_t version_digits = 64, version_file_bytes_max = limits::mib;
constexpr std::string_view unlogged_suffix = ".new", ca_suffix = ".pem";

bool is_version_id(std::string_view text) {
    return text.size() == version_digits && text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

std::string checksum_of_version(std::string_view bytes) {
    return os::hex_of(os::Sha256().of(bytes));
}

}  // namespace

std::string ConnectionVersion::encode() const {
    std::string bytes;
    MessageWriter out(bytes);
    out(id, name, request.url, request.secret, request.headers, request.ca);
    return checksum_of_version(bytes) + bytes;
}

Result<ConnectionVersion> ConnectionVersion::decode(std::string_view bytes) {
    const std::string_view checksum = bytes.substr(0, version_digits), rest = bytes.substr(checksum.size());
    ConnectionVersion read;
    MessageReader in(rest);
    in(read.id, read.name, read.request.url, read.request.secret, read.request.headers, read.request.ca);
    if (in.ok() && is_version_id(read.id) && checksum == checksum_of_version(rest)) return read;
    return Error{Errc::corrupt, "the file of a connection is damaged"};
}

ConnectionFiles::ConnectionFiles(std::string data_dir, std::int64_t now_us) : data_dir_(std::move(data_dir)) {
    std::set<std::string> files;  // VERSION comes before VERSION.pem
    std::error_code failed;
    for (std::filesystem::directory_iterator at(path_of(""), failed), end; !failed && at != end; at.increment(failed))
        files.insert(at->path().filename().string());
    for (const std::string& file : files) {
        const std::string id = file.substr(0, version_digits);
        const bool is_leftover = file.starts_with('.') || (file.ends_with(ca_suffix) && !held_->contains(id));
        if (is_leftover) ::unlink(path_of(file).c_str());
        if (!is_version_id(id) || file.ends_with(ca_suffix)) continue;
        const Result<std::string> bytes = read(id);
        const Result<ConnectionVersion> version = bytes ? ConnectionVersion::decode(bytes.value()) : bytes.error();
        const Status is_held = version ? hold(version.value()) : version.error();
        if (is_held && file.ends_with(unlogged_suffix)) unlogged_[id] = now_us;
        if (is_held) continue;
        obs::log(obs::Level::warning, "connection_not_read",
                 {{"file", path_of(file)}, {"why", is_held.error().detail}});
        if (is_held.error().code == Errc::corrupt) ::unlink(path_of(file).c_str());
    }
}

std::string ConnectionFiles::path_of(std::string_view file) const {
    return concat(data_dir_, "/secrets/", file);
}

Result<std::string> ConnectionFiles::read(const std::string& id) const {
    // The owning thread may rename VERSION.new to VERSION at any time, but never back, so try them in this order.
    for (const std::string_view suffix : {unlogged_suffix, std::string_view()}) {
        std::ifstream file(path_of(concat(is_version_id(id) ? id : "none", suffix)), std::ios::binary);
        if (!file) continue;
        std::string bytes(version_file_bytes_max, '\0');
        file.read(bytes.data(), std::ssize(bytes));
        return bytes.substr(0, static_cast<std::size_t>(file.gcount()));
    }
    return Error{Errc::not_found, "the file of a connection cannot be opened"};
}

Result<connection::Connection> ConnectionFiles::open(const ConnectionVersion& version) const {
    CHECK(is_version_id(version.id));
    connection::Connection made = TRY(connection::requested_connection(version.name, version.request));
    made.version = version.id;
    if (version.request.ca.empty()) return made;
    made.ca_file = path_of(concat(version.id, ca_suffix));
    // Reuse a valid file, so that the server can start on a full disk.
    if (tls::Context::client(made.ca_file)) return made;
    TRY(write_private_file(data_dir_, made.ca_file, version.request.ca));
    if (tls::Context::client(made.ca_file)) return made;
    remove_ca(version.id);
    return Error{Errc::invalid_argument, "ca must be a certificate in PEM format, from its line BEGIN CERTIFICATE on"};
}

void ConnectionFiles::remove_ca(const std::string& id) const {
    ::unlink(path_of(concat(id, ca_suffix)).c_str());
}

Status ConnectionFiles::hold(const ConnectionVersion& version) {
    auto next = std::make_shared<Held>(*held_);
    next->emplace(version.id, TRY(open(version)));
    held_ = std::move(next);
    return {};
}

Status ConnectionFiles::store(std::string_view bytes, std::int64_t now_us) {
    const ConnectionVersion version = TRY(ConnectionVersion::decode(bytes));
    if (held_->contains(version.id)) return {};
    if (held_->size() >= files_max)
        return Error{Errc::overloaded, "too many changes of connections are unfinished; try again in an hour"};
    Status stored = write_private_file(data_dir_, path_of(concat(version.id, unlogged_suffix)), std::string(bytes));
    if (stored) stored = hold(version);
    if (stored)
        unlogged_[version.id] = now_us;
    else
        remove(version.id);
    return stored;
}

void ConnectionFiles::discard(const std::string& id) {
    if (unlogged_.contains(id)) remove(id);
}

std::set<std::string> ConnectionFiles::compare(const std::set<std::string>& logged, std::int64_t now_us) {
    std::set<std::string> obsolete;
    for (const auto& [id, unused] : *held_) {
        const auto since = unlogged_.find(id);
        if (!logged.contains(id)) {
            if (since == unlogged_.end() || now_us - since->second >= unlogged_us_max) obsolete.insert(id);
        } else if (since != unlogged_.end()) {
            // If the rename fails or is lost in a crash, the only effect is that an obsolete file is deleted later.
            (void)std::rename(path_of(concat(id, unlogged_suffix)).c_str(), path_of(id).c_str());
            unlogged_.erase(since);
        }
    }
    return obsolete;
}

void ConnectionFiles::remove(const std::string& id) {
    CHECK(is_version_id(id));
    for (const std::string_view suffix : {std::string_view(), unlogged_suffix, ca_suffix})
        ::unlink(path_of(concat(id, suffix)).c_str());
    unlogged_.erase(id);
    auto next = std::make_shared<Held>(*held_);
    next->erase(id);
    held_ = std::move(next);
}

}  // namespace weir::server
