-- The load of sql.py, for wrk: raw puts and gets, and the inserts and selects that match them. Every response is checked.
local threads, requests = {}, {}
failures = 0

function setup(thread)
  table.insert(threads, thread)
end

-- The requests are built here, so that sending one costs the same in all cases.
function init(args)
  local case, database, rows = args[1], args[2], tonumber(args[3])
  for i = 1, 50000 do
    local letters, id = {}, math.random(rows)
    for j = 1, 128 do
      letters[j] = string.char(math.random(97, 122))
    end
    local value, key = table.concat(letters), string.format("/raw/bench/%012d", id - 1)
    requests[i] = ({
      puts = wrk.format("PUT", key, {}, value),
      gets = wrk.format("GET", key),
      inserts = wrk.format("POST", "/db/execute?db=" .. database, {}, '[["INSERT INTO t(v) VALUES (?)", "' .. value .. '"]]'),
      selects = wrk.format("POST", "/db/query?db=" .. database, {}, '[["SELECT v FROM t WHERE id = ?", ' .. id .. "]]"),
    })[case]
  end
  expected = ({inserts = '"rows_affected":1', selects = '"values"'})[case] or ""
end

function request()
  return requests[math.random(#requests)]
end

function response(status, _, body)
  if status > 204 or not (body or ""):find(expected, 1, true) then
    failures = failures + 1
  end
end

function done(summary, latency)
  local errors = summary.errors.connect + summary.errors.read + summary.errors.write + summary.errors.timeout
  print(string.format('{"operations":%d,"per_second":%f,"errors":%d,"p99_us":%d}', summary.requests,
    1e6 * summary.requests / summary.duration, errors + threads[1]:get("failures"), latency:percentile(99)))
end
