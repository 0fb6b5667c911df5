// The files in which a node stores the connections that were added through the HTTP API. Only the server's user can
// read them, and they are in no backup or archive. A version is a random id, and its file never changes.
//
//   <data>/secrets/VERSION       SHA-256 of the rest | version | name | url | secret | headers | ca  (base/message.h)
//   <data>/secrets/VERSION.new   the same, until this node has seen the version in the catalog
//   <data>/secrets/VERSION.pem   its `ca`, because the client libraries want a file
//
// Owner: one thread at a time. Any thread may call the const methods.
#pragma once

#include "base/result.h"
#include "connection/connection.h"
#include "connection/request.h"

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

namespace weir::server {

struct ConnectionVersion {
    std::string id, name;
    connection::Request request;

    std::string encode() const;
    static Result<ConnectionVersion> decode(std::string_view bytes);  // errors: corrupt
};

class ConnectionFiles {
  public:
    static constexpr std::size_t files_max = 3 * connection::connections_max;
    static constexpr std::int64_t unlogged_us_max = 3'600'000'000;
    using Held = std::map<std::string, connection::Connection>;  // by version

    // Reads the folder. Deletes damaged and half-written files, so that they are fetched again from another node.
    ConnectionFiles(std::string data_dir, std::int64_t now_us);

    std::shared_ptr<const Held> held() { return held_; }
    // Durably stores an encoded ConnectionVersion. Errors: corrupt, invalid_argument, overloaded, io.
    Status store(std::string_view bytes, std::int64_t now_us);
    void discard(const std::string& id);  // removes the version, unless it has been seen in the catalog
    // Marks the versions in `logged` as seen in the catalog, and returns the stored versions that are obsolete. An
    // outdated catalog may lack a version that is in use, so call remove() on them only if the catalog is current.
    std::set<std::string> compare(const std::set<std::string>& logged, std::int64_t now_us);
    void remove(const std::string& id);

    Result<std::string> read(const std::string& id) const;  // errors: not_found
    // Makes the connection, and writes its VERSION.pem. Errors: invalid_argument, io.
    Result<connection::Connection> open(const ConnectionVersion& version) const;
    void remove_ca(const std::string& id) const;

  private:
    std::string path_of(std::string_view file) const;
    Status hold(const ConnectionVersion& version);

    const std::string data_dir_;
    std::shared_ptr<const Held> held_ = std::make_shared<const Held>();
    // The versions not yet seen in the catalog, each with the time at which this process stored or loaded it.
    std::map<std::string, std::int64_t> unlogged_;
};

}  // namespace weir::server
