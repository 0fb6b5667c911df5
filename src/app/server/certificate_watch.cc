#include "server/certificate_watch.h"

#include "obs/log.h"
#include "tls/context.h"

#include <sys/stat.h>
#include <utility>

namespace weir::server {
namespace {

// Follows links, which is what certbot and Kubernetes replace. The change time covers copies that keep the old
// modification time, and new permissions.
std::string file_stamp(const std::string& path) {
    struct stat facts {};
    if (::stat(path.c_str(), &facts) != 0) return "missing ";
    return std::to_string(facts.st_ino) + ' ' + std::to_string(facts.st_size) + ' ' +
           std::to_string(facts.st_ctim.tv_sec) + '.' + std::to_string(facts.st_ctim.tv_nsec) + ' ';
}

Result<http::Reloaded> load_certificate(CurrentSettings& settings, std::int64_t now_ms) {
    LoadedSettings next = *settings.now();
    next.settings.door.tls = TRY(tls::Context::server(next.settings.tls_cert_file, next.settings.tls_key_file));
    return settings.take(next, now_ms);
}

}  // namespace

bool CertificateWatch::look(CurrentSettings& settings, std::int64_t now_ms) {
    const auto before = settings.now();
    if (before->settings.door.tls == nullptr) return false;
    const std::string stamp = file_stamp(before->settings.tls_cert_file) + file_stamp(before->settings.tls_key_file);
    if (std::exchange(seen_, stamp) != stamp || loaded_ == stamp) return false;
    const Result<http::Reloaded> taken = load_certificate(settings, now_ms);
    if (!taken) {
        if (std::exchange(reported_, stamp) != stamp)
            obs::log(obs::Level::warning, "certificate_not_reloaded", {{"why", taken.error().detail}});
        return false;
    }
    loaded_ = stamp;
    const auto after = settings.now();
    const tls::Certificate& certificate = after->settings.door.tls->certificate();
    if (certificate.sha256 != before->settings.door.tls->certificate().sha256)
        obs::log(obs::Level::info, "certificate_reloaded",
                 {{"subject", certificate.subject}, {"sha256", certificate.sha256}});
    return true;  // the intermediates may be new even if the certificate is not
}

}  // namespace weir::server
