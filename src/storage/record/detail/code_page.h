// Encodings of one or two bytes a character. Their tables are part of the program (encodings/make.py writes them),
// because a statically linked program cannot load the modules of iconv. Immutable; any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::record {

class CodePage {
  public:
    // In the order of make.py. The first call unpacks them: 350 KB.
    static const std::vector<CodePage>& all();

    const std::vector<std::string>& names() const { return names_; }  // the first one is for people

    struct Character {
        char32_t code = 0;      // 0: the bytes are no character
        std::size_t bytes = 0;  // 0: more bytes are needed
    };
    // The character at the front of `text`, whose first byte is not ASCII.
    Character read(std::string_view text) const;

  private:
    std::vector<std::string> names_;
    std::u16string units_;
};

}  // namespace weir::record
