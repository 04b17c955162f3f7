#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <numbers>
#include <vector>

#include "client/cli/admin/ring.h"
#include "client/toolkit/table.h"

namespace flotilla::cli {
namespace {

constexpr int kRows = 21;
// A terminal's column is half as wide as its row is high.
constexpr int kColumns = 2 * kRows;
constexpr double kRadius = kRows / 2.0;
constexpr double kLeaderRows = 2;
// More replicas would fill the middle.
constexpr size_t kMaxFollowers = 4;

// These colours of the 256-colour palette are distinct on dark and on light backgrounds.
constexpr std::array kColours = {33, 208, 35, 161, 99, 178, 37, 204, 70, 141, 166, 75};
constexpr int kNoColour = -1;

struct Cell {
  char letter = ' ';
  int colour = kNoColour;
};

size_t IndexOf(const Ring& ring, uint64_t store) {
  const auto it = std::find_if(ring.stores.begin(), ring.stores.end(),
                               [store](const RingStore& s) { return s.id == store; });
  return static_cast<size_t>(it - ring.stores.begin());
}

const RingPart* PartAt(const Ring& ring, double position) {
  const auto it = std::upper_bound(ring.parts.begin(), ring.parts.end(), position,
                                   [](double at, const RingPart& part) { return at < part.end; });
  return it == ring.parts.end() ? nullptr : &*it;
}

// What stands `depth` rows inside the ring's outer edge; 0: nothing.
uint64_t StoreAt(const RingPart& part, double depth) {
  if (depth < kLeaderRows) return part.leader;
  const size_t follower = static_cast<size_t>(depth - kLeaderRows);
  const size_t first = part.leader == 0 ? 0 : 1;
  if (follower >= kMaxFollowers || first + follower >= part.stores.size()) return 0;
  return part.stores[first + follower];
}

Cell CellAt(const Ring& ring, int row, int column) {
  const double down = row - (kRows - 1) / 2.0;
  const double right = (column - (kColumns - 1) / 2.0) / 2;
  const double depth = kRadius - std::hypot(down, right);
  if (depth < 0) return {};
  const double turn = std::atan2(right, -down) / (2 * std::numbers::pi);
  const RingPart* const part = PartAt(ring, (turn < 0 ? turn + 1 : turn) * ring.arcs);
  if (part == nullptr) return {};
  const uint64_t store = StoreAt(*part, depth);
  const bool is_leader = depth < kLeaderRows;
  if (store == 0) return {is_leader ? '?' : ' '};
  const char letter = LetterOf(ring, store);
  return {is_leader ? letter : static_cast<char>(letter - 'A' + 'a'),
          kColours[IndexOf(ring, store) % kColours.size()]};
}

void WriteWords(std::vector<Cell>& row, const std::string& text) {
  const size_t begin = (row.size() - text.size()) / 2;
  for (size_t i = 0; i < text.size(); ++i) row[begin + i] = {text[i]};
}

std::string ToLine(const std::vector<Cell>& row, bool has_colour) {
  std::string line;
  int colour = kNoColour;
  for (const Cell& cell : row) {
    if (has_colour && cell.letter != ' ' && cell.colour != colour) {
      colour = cell.colour;
      line += colour == kNoColour ? "\x1b[0m" : fmt::format("\x1b[38;5;{}m", colour);
    }
    line += cell.letter;
  }
  line.erase(line.find_last_not_of(' ') + 1);
  if (colour != kNoColour) line += "\x1b[0m";
  return line + '\n';
}

// As wide as the middle is with the most replicas.
std::string FitName(const std::string& text) {
  constexpr size_t kMax = 14;
  return text.size() <= kMax ? text : text.substr(0, kMax - 3) + "...";
}

}  // namespace

char LetterOf(const Ring& ring, uint64_t store) {
  return static_cast<char>('A' + IndexOf(ring, store) % 26);
}

std::string DrawRing(const Ring& ring, bool has_colour) {
  std::string picture;
  for (int row = 0; row < kRows; ++row) {
    std::vector<Cell> cells;
    cells.reserve(kColumns);
    for (int column = 0; column < kColumns; ++column) cells.push_back(CellAt(ring, row, column));
    if (row == kRows / 2 - 1) WriteWords(cells, FitName(ring.keyspace));
    if (row == kRows / 2) WriteWords(cells, toolkit::Counted(ring.arcs, "arc"));
    if (row == kRows / 2 + 1)
      WriteWords(cells, fmt::format("{:.2g} replicas", ring.replicas() / ring.arcs));
    picture += ToLine(cells, has_colour);
  }
  return picture;
}

}  // namespace flotilla::cli
