#include "xlsx/detail/xml_part.h"

#include "base/limits.h"

#include <algorithm>
#include <array>
#include <expat.h>
#include <minizip/unzip.h>
#include <utility>

namespace weir::xlsx::detail {
namespace {

// A cell holds at most 32,767 characters. The parser keeps an unfinished tag in memory, and all open ones.
constexpr std::uint64_t between_tags_bytes_max = limits::mib;
constexpr std::size_t xml_depth_max = 64;

std::string_view without_prefix(std::string_view name) {
    return name.substr(name.rfind(':') + 1);
}

}  // namespace

Error broken_workbook(std::string_view why) {
    return make_error(Errc::corrupt, "this Excel workbook (.xlsx) cannot be read: ", why);
}

std::string_view Attributes::operator[](std::string_view name) const {
    for (const char** pair = pairs_; *pair != nullptr; pair += 2)
        if (without_prefix(pair[0]) == name) return pair[1];
    return {};
}

// What minizip and Expat call.
struct Archive::Callbacks {
    static Archive& of(void* archive) { return *static_cast<Archive*>(archive); }

    static void* open(void* archive, const void*, int) { return archive; }
    static int succeed(void*, void*) { return 0; }
    static ZPOS64_T tell(void* archive, void*) { return of(archive).position_; }
    static long seek(void* archive, void*, ZPOS64_T offset, int origin) {
        Archive& a = of(archive);
        a.position_ = offset + (origin == ZLIB_FILEFUNC_SEEK_CUR   ? a.position_
                                : origin == ZLIB_FILEFUNC_SEEK_END ? a.file_.size
                                                                   : 0);
        return a.position_ <= a.file_.size ? 0 : -1;
    }
    static uLong read(void* archive, void*, void* out, uLong size) {
        Archive& a = of(archive);
        const Result<std::size_t> got = a.file_.read_at(a.position_, {static_cast<char*>(out), size});
        if (!got) return 0;
        a.position_ += got.value();
        return got.value();
    }

    static void on_start(void* archive, const char* name, const char** attributes) {
        Archive& a = of(archive);
        a.text_.clear();
        a.bytes_since_tag_ = 0;
        if (++a.depth_ > xml_depth_max) a.stop_if(broken_workbook(a.path_ + " is nested too deep"));
        if (!a.failure_) a.stop_if(a.events_.on_start(without_prefix(name), Attributes(attributes)));
    }
    static void on_end(void* archive, const char* name) {
        Archive& a = of(archive);
        --a.depth_;
        if (!a.failure_ && a.events_.on_end) a.stop_if(a.events_.on_end(without_prefix(name), a.text_));
        a.text_.clear();
    }
    static void on_text(void* archive, const char* text, int size) {
        of(archive).text_.append(text, static_cast<std::size_t>(size));
    }
    static void on_doctype(void* archive, const char*, const char*, const char*, int) {
        Archive& a = of(archive);
        a.stop_if(broken_workbook(a.path_ + " has a document type, and XML entities are never evaluated"));
    }
};

Archive::Archive(File file, std::uint64_t part_bytes_max) : file_(std::move(file)), part_bytes_max_(part_bytes_max) {
    zlib_filefunc64_def access{Callbacks::open,    Callbacks::read,    nullptr, Callbacks::tell, Callbacks::seek,
                               Callbacks::succeed, Callbacks::succeed, this};
    zip_ = unzOpen2_64("", &access);
}

Archive::~Archive() {
    XML_ParserFree(parser_);
    if (zip_ != nullptr) unzClose(zip_);
}

void Archive::stop_if(const Status& done) {
    if (done || failure_) return;
    failure_ = done.error();
    XML_StopParser(parser_, XML_FALSE);
}

Status Archive::begin(const std::string& path, XmlEvents events) {
    constexpr int any_letter_case = 2;
    if (zip_ == nullptr)
        return broken_workbook("it is cut off, has a password, or is in the older format .xls. Save it again as .xlsx");
    if (unzLocateFile(zip_, path.c_str(), any_letter_case) != UNZ_OK) return broken_workbook("it lacks " + path);
    XML_ParserFree(parser_);
    parser_ = XML_ParserCreate(nullptr);
    if (parser_ == nullptr || unzOpenCurrentFile(zip_) != UNZ_OK) return broken_workbook(path + " cannot be unpacked");
    XML_SetUserData(parser_, this);
    XML_SetElementHandler(parser_, Callbacks::on_start, Callbacks::on_end);
    XML_SetCharacterDataHandler(parser_, Callbacks::on_text);
    XML_SetStartDoctypeDeclHandler(parser_, Callbacks::on_doctype);
    path_ = path;
    events_ = std::move(events);
    unpacked_bytes_ = bytes_since_tag_ = depth_ = 0;
    return {};
}

Result<bool> Archive::read_some() {
    std::array<char, 8 * limits::kib> bytes;
    const int size = unzReadCurrentFile(zip_, bytes.data(), static_cast<unsigned>(bytes.size()));
    if (size < 0 || (size == 0 && unzCloseCurrentFile(zip_) != UNZ_OK)) return broken_workbook(path_ + " is damaged");
    unpacked_bytes_ += static_cast<std::uint64_t>(size);
    bytes_since_tag_ += static_cast<std::uint64_t>(size);
    if (unpacked_bytes_ > part_bytes_max_)
        return broken_workbook(concat(path_, " unpacks to more than ", part_bytes_max_ / limits::mib, " MiB"));
    if (bytes_since_tag_ > between_tags_bytes_max) return broken_workbook(path_ + " has a text of more than 1 MiB");
    const XML_Status parsed = XML_Parse(parser_, bytes.data(), size, size == 0 ? 1 : 0);
    if (failure_) return *failure_;
    if (parsed != XML_STATUS_OK)
        return broken_workbook(concat(path_, ": ", XML_ErrorString(XML_GetErrorCode(parser_))));
    return size > 0;
}

Status Archive::read_all(const std::string& path, XmlEvents events) {
    TRY(begin(path, std::move(events)));
    for (bool has_more = true; has_more;)
        has_more = TRY(read_some());
    return {};
}

}  // namespace weir::xlsx::detail
