// The first API key of a single node that has none, made while it runs and without a settings file.
//
//   <data>/weir.token       a new secret at each start. Whoever can read it may make the first key, once.
//   <data>/weir.first-key   the key's name, SHA-256 and SCRAM verifier, a line each
//
// The doors open before the catalog is read, so the key is loaded from that file as a part of the settings. The catalog
// has it too, for backups. Once the settings have an admin of their own, the file goes and the stored key remains.
#pragma once

#include "auth/api_key.h"
#include "base/result.h"
#include "os/digest.h"
#include "os/disk.h"
#include "server/settings.h"

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace weir::login {
class Keyring;
}

namespace weir::server {

// Returns nullopt if the directory has none. Errors: corrupt, and those of read_text_file().
Result<std::optional<auth::ApiKey>> read_first_key(const std::string& data_dir);
// Returns the name of the key that the settings have from that file, or "".
std::string first_key_name(const Settings& settings);

// Thread-safe.
class FirstKeyOffer {
  public:
    // Writes the token if a server with these settings offers one. `disk` outlives this object.
    FirstKeyOffer(os::Disk& disk, const Settings& settings);

    // Returns the token's absolute path. Errors: conflict, which says why there is no token.
    Result<std::string> token_file(const Settings& now) const;
    // Makes an admin key and returns its secret. It counts when this returns; after an error the token is still good.
    // `reload` reads the settings again. Errors: conflict, forbidden (another token), and those of its steps.
    Result<std::string> redeem(const Settings& now, std::string_view token, const std::string& name,
                               login::Keyring& keyring, const std::function<Status()>& reload);
    // Removes the files that these settings have made needless.
    void follow(const Settings& now);

  private:
    Status install(const auth::ApiKey& key, const std::function<Status()>& reload);

    os::Disk& disk_;
    const std::string data_dir_;
    os::Digest token_{};
    std::string failure_;  // why the token could not be written
    std::atomic<bool> is_open_{false};
};

}  // namespace weir::server
