// Hides secrets in the texts of other servers, which may quote the request that they refuse.
//
// HTTP's Basic, SASL and OAuth put a secret into base64 together with other bytes. So each word that could be base64
// is decoded, and no list of those layouts has to be kept.
#include "base/ascii.h"
#include "base/check.h"
#include "base/encodings.h"
#include "base/json_text.h"
#include "connection/connection.h"

#include <algorithm>
#include <functional>

namespace weir::connection {
namespace {

constexpr std::string_view secret_mask = "(hidden)";

// A quote may be cut off, so a word in base64 is hidden if it has this much of a secret's beginning.
constexpr std::size_t telling_bytes = 6;

// Returns each secret as it is, and as a JSON body and a URL or a form have it. The longest come first.
std::vector<std::string> spellings_of(const std::vector<std::string>& secrets) {
    std::vector<std::string> all;
    for (const std::string& secret : secrets) {
        if (secret.empty()) continue;
        append_json_text(all.emplace_back(), secret, JsonStyle::stored);
        all.push_back(percent_encoded(secret));
        all.push_back(secret);
    }
    std::ranges::sort(all, std::greater(), [](const std::string& one) { return one.size(); });
    return all;
}

bool is_base64_digit(char c) {
    return is_word_with(std::string_view(&c, 1), "+/");
}

// A URL or JSON can have the digits + and / as %2B, %2F and \/.
bool continues_base64_word(char c) {
    return is_base64_digit(c) || c == '%' || c == '\\';
}

bool encodes_a_secret(std::string_view word, const std::vector<std::string>& spellings) {
    std::string digits = percent_decoded(word);
    std::erase_if(digits, [](char c) { return !is_base64_digit(c); });
    // Other letters may stand before the encoded part, so each alignment is tried.
    for (std::size_t skipped = 0; skipped < 4 && skipped + 1 < digits.size(); ++skipped) {
        std::string aligned = digits.substr(skipped);
        aligned.append(3 - (aligned.size() + 3) % 4, 'A');
        const std::optional<std::string> bytes = bytes_of_base64(aligned);
        CHECK(bytes.has_value());
        for (const std::string_view spelling : spellings)
            if (bytes->find(spelling.substr(0, telling_bytes)) != std::string::npos) return true;
    }
    return false;
}

}  // namespace

std::string without_texts(std::string text, const std::vector<std::string>& secrets) {
    const std::vector<std::string> spellings = spellings_of(secrets);
    if (spellings.empty()) return text;
    std::string shown;
    std::size_t plain_until = 0;  // the end of a word that encodes no secret
    for (std::size_t at = 0; at < text.size();) {
        const std::string_view rest = std::string_view(text).substr(at);
        const auto spelling =
            std::ranges::find_if(spellings, [rest](const std::string& one) { return rest.starts_with(one); });
        std::size_t hidden = spelling != spellings.end() ? spelling->size() : 0;
        if (at >= plain_until) {
            const std::string_view word(rest.begin(), std::ranges::find_if_not(rest, continues_base64_word));
            if (encodes_a_secret(word, spellings))
                hidden = std::max(hidden, std::min(rest.find_first_not_of('=', word.size()), rest.size()));
            plain_until = at + word.size();
        }
        shown += hidden > 0 ? secret_mask : rest.substr(0, 1);
        at += std::max<std::size_t>(hidden, 1);
    }
    return shown;
}

}  // namespace weir::connection
