// Events of feeds and the state of backups, as the command and the web server show them. Pure
// functions.
#ifndef FLOTILLA_CLIENT_TOOLKIT_FEED_TEXT_H_
#define FLOTILLA_CLIENT_TOOLKIT_FEED_TEXT_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "client/toolkit/byte_text.h"
#include "flotilla/backup_jobs.pb.h"
#include "flotilla/feed.pb.h"

namespace flotilla::toolkit {

// Such as "put" or "delete_range".
const char* EventType(const feed::v1::Event& event);
// One line of JSON without its line break. Revisions are strings, because JavaScript's numbers
// cannot hold them.
std::string EventToJson(const feed::v1::Event& event, ByteForm form);
std::string ResolvedToJson(uint64_t timestamp);

// The last backup, the schedules, the named feeds, and the mirrors from and to the cluster.
Json JobsToJson(const backup::v1::GetJobsResponse& status);
// "last backup 3 h ago, to s3://bucket/prod", or that there is none.
std::string LastBackupText(const backup::v1::GetJobsResponse& status);
// A line for each mirror from or to this cluster, with its lag.
std::string MirrorsText(const backup::v1::GetJobsResponse& status);
// The other cluster of a mirror, given the mirror's name: "7 (keyspace shop)".
std::string PartnerText(const std::string& name);
// A mirror records at most so many keyspaces of the target that the source no longer has.
inline constexpr int kMaxLeftKeyspaces = 64;
// A sentence for each of them, and one more if the record is full.
std::vector<std::string> LeftKeyspacesOf(const backup::v1::Mirror& mirror);
// What the source has and this mirror does not copy, in phrases.
std::vector<std::string> LeftOutBy(const backup::v1::Mirror& mirror);
// Schedules that fail or are late, and feeds and mirrors that are far behind.
std::vector<std::string> BackupNotes(const backup::v1::GetJobsResponse& status);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_FEED_TEXT_H_
