// Functions for URLs and user agents (SEMANTICS 7).
//
// Flows store their results, so every rule and every table here is frozen. A correction needs a new SEMANTICS, which
// keeps this file for the older flows.
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/json_text.h"
#include "store/detail/function_table.h"

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace weir::store::detail {
namespace {

// RFC 3986, appendix B. As in browsers, a backslash also ends the authority.
struct UrlParts {
    std::optional<std::string_view> authority;
    std::string_view path, query;
};

UrlParts split_url(std::string_view url) {
    UrlParts parts;
    url = trimmed(url);
    url = url.substr(0, url.find('#'));
    if (const std::size_t mark = url.find('?'); mark != url.npos) {
        parts.query = url.substr(mark + 1);
        url = url.substr(0, mark);
    }
    const std::size_t colon = url.find(':');
    if (colon != url.npos && is_ascii_letter(url[0]) && is_word_with(url.substr(0, colon), "+-."))
        url.remove_prefix(colon + 1);
    if (url.starts_with("//")) {
        const std::size_t end = std::min(url.find_first_of("/\\", 2), url.size());
        parts.authority = url.substr(2, end - 2);
        url.remove_prefix(end);
    }
    parts.path = url;
    return parts;
}

void url_host(sqlite3_context* context, int /*count*/, sqlite3_value** arguments) {
    if (has_null(1, arguments)) return;
    std::string_view host = split_url(argument_text(arguments[0])).authority.value_or("");
    if (const std::size_t at = host.rfind('@'); at != host.npos) host.remove_prefix(at + 1);
    host = host.substr(0, host.starts_with('[') ? host.find(']') + 1 : host.find(':'));
    if (!host.empty()) give_string(context, lower_ascii(host));
}

void url_path(sqlite3_context* context, int /*count*/, sqlite3_value** arguments) {
    if (has_null(1, arguments)) return;
    const UrlParts parts = split_url(argument_text(arguments[0]));
    if (!parts.path.empty() || parts.authority) give_string(context, parts.path.empty() ? "/" : parts.path);
}

// As application/x-www-form-urlencoded. A NUL, or a byte that is not UTF-8, becomes U+FFFD.
std::string form_decoded(std::string_view text) {
    std::string spaced(text);
    std::ranges::replace(spaced, '+', ' ');
    std::string bytes = percent_decoded(spaced), valid;
    std::ranges::replace(bytes, '\0', '\xFF');
    append_utf8(valid, bytes);
    return valid;
}

void url_parameter(sqlite3_context* context, int /*count*/, sqlite3_value** arguments) {
    if (has_null(2, arguments)) return;
    const std::string_view name = argument_text(arguments[1]);
    for (std::string_view query = split_url(argument_text(arguments[0])).query; !query.empty();) {
        const std::string_view pair = query.substr(0, query.find('&')), key = pair.substr(0, pair.find('='));
        query.remove_prefix(std::min(pair.size() + 1, query.size()));
        if (!pair.empty() && form_decoded(key) == name)
            return give_string(context, form_decoded(pair.substr(std::min(key.size() + 1, pair.size()))));
    }
}

// The first rule of a table that matches decides. `marks` are in lower case, with | between them.
struct AgentRule {
    std::string_view name, marks;
};

constexpr AgentRule named_bots[] = {
    {"Googlebot", "googlebot|adsbot-google|mediapartners-google|googleother|google-inspectiontool|storebot-google"},
    {"Bingbot", "bingbot|bingpreview|msnbot|adidxbot"},
    {"Applebot", "applebot"},
    {"DuckDuckBot", "duckduckbot|duckassistbot"},
    {"YandexBot", "yandex.com/bots"},
    {"Baiduspider", "baiduspider"},
    {"Bytespider", "bytespider"},
    {"Amazonbot", "amazonbot"},
    {"OpenAI", "gptbot|chatgpt-user|oai-searchbot"},
    {"ClaudeBot", "claudebot|claude-user|claude-searchbot"},
    {"PerplexityBot", "perplexitybot|perplexity-user"},
    {"AhrefsBot", "ahrefs"},
    {"SemrushBot", "semrush"},
    {"TelegramBot", "telegrambot"},
    {"Twitterbot", "twitterbot"},
    {"FacebookBot", "facebookexternalhit|facebookbot|facebookcatalog|meta-external"},
    {"LinkedInBot", "linkedinbot"},
    {"Slackbot", "slackbot|slack-imgproxy"},
    {"Lighthouse", "lighthouse"},
    {"Headless Chrome", "headlesschrome"},
    {"curl", "curl/"},
    {"Wget", "wget"},
};

constexpr std::string_view bot_marks =
    "crawl|spider|slurp|scrap|scan|fetch|archiv|preview|monitor|uptime|pingdom|check|validator|headless|phantomjs|"
    "selenium|playwright|puppeteer|http:|https:|www.|.com|.org|@|python|java/|go-http-client|httpclient|libwww|axios/|"
    "postman|feed|rss|google-|-google|synthetic|agent|gtmetrix|ptst/|favicon|zgrab|hotjar|appinsights";

// Most browsers also claim to be Chrome and Safari, so those two come last.
constexpr AgentRule agent_browsers[] = {
    {"Instagram", "instagram"},
    {"Facebook", "fban/|fbav/|fb_iab|metaiab"},
    {"TikTok", "musical_ly|bytedancewebview"},
    {"WeChat", "micromessenger/"},
    {"Google App", " gsa/"},
    {"Edge", "edg/|edge/|edga/|edgios/"},
    {"Opera", "opr/|opera|opios/| opt/| opx/"},
    {"Samsung Internet", "samsungbrowser/"},
    {"Yandex Browser", "yabrowser/"},
    {"UC Browser", "ucbrowser/"},
    {"Vivaldi", "vivaldi"},
    {"Brave", "brave"},
    {"DuckDuckGo", "duckduckgo/| ddg/"},
    {"Huawei Browser", "huaweibrowser/"},
    {"Mi Browser", "miuibrowser/"},
    {"Silk", " silk/"},
    {"Electron", "electron/"},
    {"Firefox", "firefox/|fxios/"},
    {"Internet Explorer", "msie |trident/"},
    {"Android WebView", "; wv)"},
    {"Chrome", "chrome/|crios/|chromium/"},
    {"Safari", "safari/|(iphone|(ipad"},
};

constexpr AgentRule agent_systems[] = {
    {"Windows", "windows"},
    {"iOS", "iphone|ipad|ipod|; ios "},
    {"HarmonyOS", "harmonyos|openharmony"},
    {"Android", "android"},
    {"ChromeOS", " cros "},
    {"macOS", "macintosh|mac os x"},
    {"Tizen", "tizen"},
    {"webOS", "web0s|webos"},
    {"BSD", "freebsd|openbsd|netbsd"},
    {"Linux", "linux|x11"},
};

constexpr AgentRule agent_devices[] = {
    {"tv",
     "smart-tv|smarttv|smart tv|hbbtv|appletv|android tv|googletv|bravia|crkey|roku|; aft|playstation|xbox|nintendo"},
    {"mobile", "iphone|ipod|windows phone|opera mini"},
    {"desktop", "windows nt|macintosh| cros "},
    {"tablet", "ipad|tablet|kindle| silk/"},
    {"mobile", "mobi|dalvik/"},
    {"tablet", "android"},
    {"desktop", "x11|linux|windows"},
};

bool has_agent_mark(std::string_view agent, std::string_view marks) {
    while (!marks.empty()) {
        const std::string_view mark = marks.substr(0, marks.find('|'));
        if (agent.find(mark) != agent.npos) return true;
        marks.remove_prefix(std::min(mark.size() + 1, marks.size()));
    }
    return false;
}

std::string_view first_agent_rule(std::string_view agent, std::span<const AgentRule> rules,
                                  std::string_view otherwise) {
    for (const AgentRule& rule : rules)
        if (has_agent_mark(agent, rule.marks)) return rule.name;
    return otherwise;
}

// Returns the bot's name, or "" for a browser or an app.
std::string_view bot_of(std::string_view agent) {
    if (const std::string_view name = first_agent_rule(agent, named_bots, ""); !name.empty()) return name;
    const bool says_bot = has_agent_mark(agent, "bot") && !has_agent_mark(agent, "cubot");  // a maker of phones
    const bool is_on_device = agent.starts_with("mozilla/") || agent.starts_with("opera/") ||
                              has_agent_mark(agent, "android|iphone|ipad|; ios |cfnetwork|okhttp/|dart/|roku");
    const bool names_no_browser = has_agent_mark(agent, "compatible") && !has_agent_mark(agent, "msie |konqueror");
    return says_bot || !is_on_device || names_no_browser || has_agent_mark(agent, bot_marks) ? "Other bot" : "";
}

std::string_view browser_of(std::string_view agent) {
    const std::string_view bot = bot_of(agent);
    return bot.empty() ? first_agent_rule(agent, agent_browsers, "Other") : bot;
}

std::string_view system_of(std::string_view agent) {
    return first_agent_rule(agent, agent_systems, "Other");
}

std::string_view device_of(std::string_view agent) {
    return bot_of(agent).empty() ? first_agent_rule(agent, agent_devices, "other") : "bot";
}

template <std::string_view (*classify)(std::string_view)>
void classify_agent(sqlite3_context* context, int /*count*/, sqlite3_value** arguments) {
    constexpr std::size_t agent_bytes_max = 1024;
    if (has_null(1, arguments)) return;
    const std::string agent = lower_ascii(trimmed(argument_text(arguments[0]).substr(0, agent_bytes_max)));
    if (!agent.empty()) give_string(context, classify(agent));
}

}  // namespace

Status register_web_functions(sqlite3* db) {
    constexpr ScalarFunction functions[] = {
        {"url_host", 1, url_host},
        {"url_parameter", 2, url_parameter},
        {"url_path", 1, url_path},
        {"user_agent_browser", 1, classify_agent<browser_of>},
        {"user_agent_device", 1, classify_agent<device_of>},
        {"user_agent_os", 1, classify_agent<system_of>},
    };
    return register_scalars(db, functions);
}

}  // namespace weir::store::detail
