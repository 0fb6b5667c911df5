// The hidden command that a server starts for POST /v1/unpack (http/routes/unpack_route.cc). Before it looks at the
// file, it gives up all files, new sockets and processes.
#include "base/json_text.h"
#include "base/limits.h"
#include "base/text.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/produce/access_log.h"
#include "cli/produce/binary_rows.h"
#include "os/confine.h"
#include "os/process.h"

#include <array>
#include <new>
#include <sys/socket.h>
#include <unistd.h>

namespace weir::cli {
namespace {

constexpr std::uint64_t unpack_memory_bytes = 768 * limits::mib;

Error unpacks_too_large() {
    return {Errc::too_large, "this file unpacks to more than 64 MiB. Use weir produce, which reads files of any size"};
}

// Reads an access log as --format combined does, and any other as --multiline does.
Result<std::string> unpacked_log(std::string_view file, std::optional<record::TextEncoding> encoding) {
    const bool is_access_log = access_log_event(file.substr(0, file.find_first_of("\r\n"))).has_value();
    EventLines lines;
    FormatReader reader({.format = is_access_log ? EventFormat::combined : EventFormat::raw,
                         .encoding = encoding,
                         .joins_lines = !is_access_log,
                         .encoding_example = "the encoding windows-1252"},
                        lines);
    TRY(reader.feed(file));
    TRY(reader.finish());
    if (lines.bytes_added() > limits::body_bytes_max) return unpacks_too_large();
    std::vector<std::string> notes = reader.take_notes();
    for (const auto& [reason, left] : lines.take_left_out())
        notes.push_back(concat(people_count_of(left.count, "line"), " left out, the first is line ", left.first_line,
                               ": ", left.why));
    const std::string head = json_object({{"content_type", "application/x-ndjson"},
                                          {"is_log", true},
                                          {"sheets", RawJson{"[]"}},
                                          {"notes", RawJson{to_text(Json(notes))}}});
    return concat('\1', head, '\n', lines.take(SIZE_MAX, SIZE_MAX, true).body);
}

// `wanted` is "log=" and an encoding, or "sheet=" and a name.
Result<std::string> unpacked_response(int socket, const std::string& wanted) {
    const bool is_log = wanted.starts_with("log=");
    const std::string name = wanted.substr(wanted.find('=') + 1), sheet = is_log ? "" : name;
    std::string file;
    std::array<char, 64 * limits::kib> piece;
    for (ssize_t got = 0; (got = ::recv(socket, piece.data(), piece.size(), 0)) > 0;)
        file.append(piece.data(), static_cast<std::size_t>(got));
    TRY(os::die_with_parent());
    TRY(os::limit_memory(unpack_memory_bytes));
    TRY(os::limit_files(0));
    TRY(os::restrict_system_calls());

    const bool is_parquet = file.starts_with("PAR1");
    if (!is_parquet && !is_workbook(file)) {
        TRY(refuse_binary_format(file));
        if (is_log) return unpacked_log(file, record::parse_text_encoding(name));
        return Error{Errc::corrupt, "this is neither a Parquet file nor an Excel workbook (.xlsx)"};
    }
    BinaryRows rows = TRY(BinaryRows::of_bytes(file, is_parquet ? EventFormat::parquet : EventFormat::xlsx, sheet));
    std::string text;
    for (std::string more; !(more = TRY(rows.next())).empty();) {
        if (text.size() + more.size() > limits::body_bytes_max) return unpacks_too_large();
        text += more;
    }
    const std::string head =
        json_object({{"content_type", is_parquet ? "application/x-ndjson"
                                                 : "text/csv; charset=utf-8; separator=\",\"; numbers=unquoted"},
                     JsonMember("types", rows.types()).only_if(is_parquet),
                     {"sheets", RawJson{to_text(Json(rows.sheets()))}},
                     {"notes", RawJson{to_text(Json(rows.notes()))}}});
    text.insert(0, '\1' + head + '\n');
    return text;
}

}  // namespace

void declare_unpack_worker(Command& weir) {
    Command& worker = weir.add("unpack-worker", "");
    auto& wanted = worker.keep<std::string>();
    worker.required("WANTED", &wanted, "");
    worker.action = [&](const Call&) -> Result<Exit> {
        std::set_new_handler([] { ::_exit(1); });
        const int socket = os::SpawnOptions().socket_number;
        Result<std::string> made = unpacked_response(socket, wanted);
        const std::string response = made ? std::move(made).value() : '\0' + made.error().detail;
        for (std::string_view left = response; !left.empty();) {
            const ssize_t sent = ::send(socket, left.data(), left.size(), MSG_NOSIGNAL);
            if (sent <= 0) ::_exit(1);
            left.remove_prefix(static_cast<std::size_t>(sent));
        }
        ::_exit(0);  // an orderly exit makes system calls that are no longer allowed
    };
}

}  // namespace weir::cli
