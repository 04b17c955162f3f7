// Rows of text in aligned columns, for people.
#ifndef FLOTILLA_CLIENT_TOOLKIT_TABLE_H_
#define FLOTILLA_CLIENT_TOOLKIT_TABLE_H_

#include <string>
#include <string_view>
#include <vector>

namespace flotilla::toolkit {

class Table {
 public:
  // A title that starts with '>' stands over a column of numbers, which is aligned to the right.
  explicit Table(std::vector<std::string> titles);

  // REQUIRES: as many cells as titles.
  void AddRow(std::vector<std::string> cells);
  // The lines of the rows that were added since the last call. The titles come once, and columns
  // keep the width that they have got: so a long table is printed in parts.
  std::string Take();

 private:
  std::vector<std::string> titles_;
  std::vector<bool> is_right_;
  std::vector<size_t> widths_;
  bool has_titles_ = false;  // They were taken.
  std::vector<std::vector<std::string>> rows_;
};

// "1,234,567".
std::string WithCommas(uint64_t number);
// "1 store", "3 stores".
std::string Counted(size_t number, std::string_view noun);
// "1.5 MiB".
std::string HumanBytes(uint64_t bytes);
// "2026-03-04 09:12:45", in UTC.
std::string UtcText(int64_t wall_ms);
// "42 s", "3 min", "5 h", "2 d".
std::string HumanSeconds(int64_t seconds);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_TABLE_H_
