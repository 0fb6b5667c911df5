// Notices that the files of the certificate have changed, and loads them. It reads no other setting, so a configuration
// file that somebody is still editing does not take effect with a renewal.
//
// Owner: the thread that reloads the settings.
#pragma once

#include "server/current_settings.h"

#include <cstdint>
#include <string>

namespace weir::server {

class CertificateWatch {
  public:
    // True: `settings` has a new certificate. Files are loaded once they are the same in two calls, because a renewal
    // writes one after the other. Files that cannot be used are logged once, and tried again with each call.
    bool look(CurrentSettings& settings, std::int64_t now_ms);

  private:
    std::string seen_, loaded_, reported_;  // stamps of both files
};

}  // namespace weir::server
