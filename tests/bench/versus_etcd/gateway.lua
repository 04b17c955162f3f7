-- The load of gateway.py, for wrk: puts or gets of random keys. Every response is checked.
-- arguments: etcd|flotilla put|get KEYS VALUE_BYTES

local alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

local function base64(text)
  local out = {}
  for i = 1, #text, 3 do
    local a, b, c = text:byte(i, i + 2)
    local bits = a * 65536 + (b or 0) * 256 + (c or 0)
    for place = 0, 3 do
      local digit = math.floor(bits / 64 ^ (3 - place)) % 64 + 1
      out[#out + 1] = i + place - 1 <= #text and alphabet:sub(digit, digit) or "="
    end
  end
  return table.concat(out)
end

local threads, requests = {}, {}
local expected_status, expected_text
failures = 0

function setup(thread)
  threads[#threads + 1] = thread
end

-- All requests are built here, so that sending one costs the same for both systems.
function init(args)
  local system, is_put, keys, value_bytes = args[1], args[2] == "put", tonumber(args[3]), tonumber(args[4])
  for i = 1, keys do
    local key = string.format("key%013d", i)
    local letters = {}
    for j = 1, is_put and value_bytes or 0 do
      letters[j] = string.char(math.random(97, 122))
    end
    local value = table.concat(letters)
    if system == "flotilla" then
      requests[i] = wrk.format(is_put and "PUT" or "GET", "/raw/" .. key, {}, is_put and value or nil)
    elseif is_put then
      requests[i] = wrk.format("POST", "/v3/kv/put", {}, '{"key":"' .. base64(key) .. '","value":"' .. base64(value) .. '"}')
    else
      requests[i] = wrk.format("POST", "/v3/kv/range", {}, '{"key":"' .. base64(key) .. '"}')
    end
  end
  expected_status = system == "flotilla" and is_put and 204 or 200
  -- etcd responds 200 also if the key does not exist.
  expected_text = system == "etcd" and (is_put and '"revision"' or '"value"') or ""
end

function request()
  return requests[math.random(#requests)]
end

function response(status, _, body)
  if status ~= expected_status or not (body or ""):find(expected_text, 1, true) then
    failures = failures + 1
  end
end

function done(summary, latency)
  local errors = summary.errors.connect + summary.errors.read + summary.errors.write + summary.errors.timeout
  for _, thread in ipairs(threads) do
    errors = errors + thread:get("failures")
  end
  print(string.format('{"operations":%d,"seconds":%f,"errors":%d,"p50_us":%d,"p99_us":%d,"response_bytes":%d}',
    summary.requests, summary.duration / 1e6, errors, latency:percentile(50), latency:percentile(99), summary.bytes))
end
