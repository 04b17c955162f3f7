// Where a command reads and writes, in which form, and what the process ends with.
#ifndef FLOTILLA_CLIENT_CLI_CONSOLE_H_
#define FLOTILLA_CLIENT_CLI_CONSOLE_H_

#include <cstddef>
#include <cstdint>
#include <istream>
#include <ostream>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "client/toolkit/byte_text.h"
#include "client/toolkit/json.h"
#include "common/base/printable.h"
#include "common/env/clock.h"

namespace flotilla::cli {

using toolkit::Json;

// Scripts rely on it: the numbers do not change.
enum class ExitCode {
  kOk = 0,
  kFailed = 1,        // It failed, as the message says.
  kUsage = 2,         // The command line is wrong.
  kNotFound = 3,      // No such key, region, store or keyspace.
  kUnavailable = 4,   // The cluster could not be reached, or not in time.
  kUndetermined = 5,  // A write may or may not have taken effect.
  kNotSwapped = 6,    // The key did not hold what `kv cas` or `insert` expected.
  kUnhealthy = 7,     // `status` found something wrong, or `up` did when all was started.
  kMismatch = 8,      // A verification found other data than was expected.
  kConflict = 9,      // Another transaction was in the way; this one had no effect.
};

struct Console {
  std::istream& in;
  std::ostream& out;
  std::ostream& err;
  bool in_is_terminal = false;
  bool err_is_terminal = false;
  bool out_is_terminal = false;
  // --json, --hex, --progress
  bool json = false;
  toolkit::ByteForm form = toolkit::ByteForm::kEscaped;
  bool force_progress = false;
  // What is written may be coloured.
  bool has_colour = false;

  // For standard output: exact in a pipe or a file, and without escape sequences on a terminal.
  std::string Harmless(std::string_view text) const {
    return out_is_terminal ? PrintableLines(text) : std::string(text);
  }
  bool shows_progress() const { return err_is_terminal || force_progress; }
  std::string Text(std::string_view bytes) const { return toolkit::ToText(bytes, form); }
  // What was written so far has arrived. Otherwise Unknown, with the reason.
  absl::Status CheckOutput() const;
  // Prints the error, as text and with --json also as an object, and returns the exit code.
  ExitCode Fail(const absl::Status& status) const;
  // In words only.
  ExitCode Explain(const absl::Status& status) const;
};

// Asks for confirmation of an irreversible action. OK: `yes` (--yes was given), or the user at the
// terminal answers "yes" to `what`, a sentence that describes the action. FailedPrecondition: not
// confirmed, or there is no terminal.
absl::Status Confirm(const Console& console, bool yes, std::string_view what);

// An object with a list that is printed while it is made, so that memory does not grow with it:
// {"rows":[...],"more":true}. The line is valid JSON also when the command fails halfway.
class JsonList {
 public:
  // `name`: of the list. `console` must outlive it. Nothing is printed yet.
  JsonList(const Console* console, std::string_view name) : console_(console), name_(name) {}

  void Append(Json item);
  // Ends the line, with the members of the object `rest` behind the list.
  void End(Json rest);
  // As Console::Fail: `error` is the only member, or the last one if the list has begun.
  ExitCode Fail(const absl::Status& status);

 private:
  void Begin();

  const Console* const console_;
  const std::string name_;
  bool has_begun_ = false;
};

// Status lines on standard error, rewritten in place.
//
// Not thread-safe.
class StatusLine {
 public:
  // Writes when standard error is a terminal or --progress was given.
  explicit StatusLine(const Console& console)
      : err_(console.err), is_on_(console.shows_progress()) {}
  // Ends the line.
  ~StatusLine();
  StatusLine(const StatusLine&) = delete;
  StatusLine& operator=(const StatusLine&) = delete;

  bool is_on() const { return is_on_; }
  void Show(std::string_view text);

 private:
  std::ostream& err_;
  const bool is_on_;
  size_t columns_ = 0;  // The width of the line on display; 0: there is none.
};

// Shows the progress of a long command. Not thread-safe.
class ProgressBar {
 public:
  // Writes to console.err when that is a terminal or --progress was given. `what`: "loaded".
  // `total`: of the units that Update counts; 0: unknown.
  ProgressBar(const Console& console, const env::Clock& clock, std::string what, uint64_t total);

  // Rewrites the line at most a few times a second. `done` of the total; `records` so far.
  void Update(uint64_t done, uint64_t records);
  void Finish(uint64_t records);

 private:
  void Draw(uint64_t done, uint64_t records);

  StatusLine line_;
  const env::Clock& clock_;
  const std::string what_;
  const uint64_t total_;
  const env::Instant start_;
  env::Instant last_draw_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_CONSOLE_H_
