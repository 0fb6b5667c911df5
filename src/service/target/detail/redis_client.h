// One connection to Redis. hiredis reads the replies; the socket is ours, because Debian's hiredis has no TLS.
#pragma once

#include "base/result.h"
#include "connection/connection.h"
#include "os/address.h"
#include "tls/session.h"

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

struct redisReader;

namespace weir::target {

class RedisCommand {
  public:
    RedisCommand& add(std::string_view word);
    std::string bytes() const { return '*' + std::to_string(count_) + "\r\n" + words_; }

  private:
    std::string words_;
    std::size_t count_ = 0;
};

// All errors are io.
class RedisClient {
  public:
    RedisClient();
    RedisClient(const RedisClient&) = delete;
    RedisClient& operator=(const RedisClient&) = delete;
    ~RedisClient();

    Status connect(const connection::Connection& to);  // also logs in, and selects the database
    // The reply if it is text; "" for others.
    Result<std::string> run(const RedisCommand& command);
    Result<std::vector<std::string>> run_for_list(const RedisCommand& command);  // for a list of texts

  private:
    Status open_socket(const os::HostPort& address);
    Status send_raw(std::string_view bytes) const;
    Result<std::string_view> receive_raw();
    Status receive();

    int socket_ = -1;
    std::unique_ptr<tls::Session> tls_;
    redisReader* reader_;
    std::vector<char> received_;
};

}  // namespace weir::target
