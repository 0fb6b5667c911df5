// The settings of a node that runs: what it started with, and what was read again since. take() is for one thread, the
// rest for any.
#pragma once

#include "base/result.h"
#include "http/access_rules.h"
#include "os/snapshot.h"
#include "server/settings.h"

#include <cstdint>
#include <memory>

namespace weir::server {

class CurrentSettings {
  public:
    explicit CurrentSettings(const LoadedSettings& at_start) : now_(std::make_shared<const LoadedSettings>(at_start)) {}

    std::shared_ptr<const LoadedSettings> now() const { return now_.get(); }
    // Takes over what may change while a node runs (SettingRecord::reloads), all of it or nothing. Errors:
    // invalid_argument: `read` has no API key, and without one the node would be open; or it has a new
    // certificate that is not valid at `now_ms`.
    Result<http::Reloaded> take(const LoadedSettings& read, std::int64_t now_ms);

  private:
    os::Snapshot<LoadedSettings> now_;
};

}  // namespace weir::server
