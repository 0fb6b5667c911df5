// `weir dead-letters resend`: corrects dead letters and sends them again, one page after the other.
#include "base/encodings.h"
#include "base/text.h"
#include "cli/command.h"
#include "cli/detail/json.h"

#include <cstddef>
#include <cstdint>

namespace weir::cli {
namespace {

struct ResendOptions {
    std::string stream;
    std::string where;
    std::vector<std::string> edits;  // PATH=VALUE
    std::string encoding;
    bool is_dry_run = false;
};

constexpr std::int64_t invalid_letters_shown = 5;

// The members of the request that all pages share. A value that is JSON is passed on as text, with all its digits.
Result<std::string> resend_members(const ResendOptions& options) {
    std::vector<std::string> set;
    for (const std::string& edit : options.edits) {
        const std::size_t equals = edit.find('=');
        if (equals == 0 || equals == std::string::npos)
            return make_error(Errc::invalid_argument, "--set expects PATH=VALUE, such as status=200, but got ", edit);
        const std::string path = (edit.starts_with("$") ? "" : "$.") + edit.substr(0, equals);
        const std::string value = edit.substr(equals + 1);
        set.push_back(
            concat("{\"path\":", to_text(path), ",\"value\":", parse_json(value) ? value : to_text(value), "}"));
    }
    return concat("\"set\":[", join_with(set, ","), "],\"dry_run\":", options.is_dry_run ? "true" : "false",
                  options.where.empty() ? "" : ",\"where\":" + to_text(options.where),
                  options.encoding.empty() ? "" : ",\"encoding\":" + to_text(options.encoding));
}

Exit run_resend(const Asking& ask, const ResendOptions& options) {
    const Result<std::string> members = resend_members(options);
    if (!members) return ask.console.fail(Exit::usage, members.error().detail);
    Json totals = {{"stored", 0}, {"duplicate", 0}, {"already_resent", 0}, {"invalid", 0}};
    const std::string path = "/v1/streams/" + percent_encoded(options.stream) + "/dead-letters/resend";
    for (std::string after; true;) {  // each page begins at a later id
        const Client::Outcome answer =
            ask.client.post(path, "application/json", concat("{", members.value(), after, "}"));
        if (!answer.ok()) {
            if (!after.empty() && !options.is_dry_run)
                ask.console.say("some dead letters were resent; running this again stores nothing twice");
            return report(ask.console, answer.problem);
        }
        const Result<Json> page = parse_json(answer.answer.body);
        if (!page) return report(ask.console, not_weir(ask.client.choice().address, answer.answer));
        for (const Json& letter : member(page.value(), "letters")) {
            const std::string outcome = string_of(member(letter, "outcome"));
            const std::int64_t count = integer_of(totals[outcome]) + 1;
            totals[outcome] = count;
            if (outcome == "invalid" && count <= invalid_letters_shown)
                ask.console.say("dead letter ", to_text(member(letter, "id")),
                                " is still invalid: ", printable(string_of(member(letter, "message"))));
        }
        if (!member(page.value(), "next").is_number()) break;
        after = ",\"after\":" + to_text(member(page.value(), "next"));
    }
    print_object(ask.console, to_text(totals), ask.format);
    if (options.is_dry_run) ask.console.say("dry run: nothing was stored");
    return integer_of(totals["invalid"]) > 0 ? Exit::partial : Exit::ok;
}

}  // namespace

void declare_dead_letters(Command& weir) {
    Command& letters = weir.add("dead-letters", "correct rejected events and send them again");
    letters.help = {
        "resend STREAM",
        "  weir dead-letters resend access --set status=200 --dry-run\n"
        "  weir dead-letters resend access --where \"reason = 'check_failed'\"\n",
        "Running it twice stores nothing twice. Exit code 7: some are still invalid, and stay as they are.\n"};
    letters.is_minor = true;
    Command& resend = letters.add("resend", "send dead letters again, each at most once", Effect::write);
    auto& options = resend.keep<ResendOptions>();
    resend.required("STREAM", &options.stream, "name of the stream");
    Option& where = resend.option("--where", &options.where, "SQL", "only the dead letters that match this condition");
    where.check = [](const std::string& said) {
        return std::string(said.empty() ? "the condition is empty; leave --where out to resend all" : "");
    };
    resend.option("--set", &options.edits, "PATH=VALUE", "set a member of each event; can be repeated").takes_one_word =
        true;
    resend.option("--encoding", &options.encoding, "NAME", "of dead letters that are not UTF-8, such as windows-1252");
    resend.flag("--dry-run", &options.is_dry_run, "report the outcome without storing anything");
    resend.with_output().asks([&](const Asking& ask) { return run_resend(ask, options); });
}

}  // namespace weir::cli
