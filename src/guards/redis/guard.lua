-- One atomic step: compare the token with the mark, then run the commands or nothing.
-- KEYS[1] is the mark, a hash. The other keys are those of the commands.
-- ARGV: the token; its kind (exclusive, shared, or barrier, which is never refused); the number of
-- commands; for each, its number of words and the words. These may follow, and each may be empty:
--   id, time  Identify a call that writes. The time is the caller's, in microseconds since 1970.
--             Calls may share an id if they do not overlap and their times rise.
--   floor     A token that this Redis has accepted for the lock, or 0. A lower mark was lost.
--   prefix    The key prefix of the caller's driver.
--   check     Checks the eviction policy. So does a call without a floor that finds no mark.
-- Answers {1, the former mark, the count of refusals, replies …}, or an error that begins with a
-- code. Only with a prefix: {-1, the prefix, a key that lacks it, 1 if it may be no key}.
--
-- Invariants:
-- 1. An accepted token >= the mark, and a writer's also >= the shared mark. No mark decreases.
-- 2. A call with an id runs at most once, whatever the clocks show. Once its id is removed, its
--    token <= forgotten_token and its time <= forgotten_ever. If the tokens are equal, its time is
--    also <= forgotten_time, so that an earlier holder's fast clock stops no later holder.
--
-- For speed, the script defines no functions, which Lua would build anew in every call. It converts
-- text with + 0, because tonumber parses it twice.
local ID_KEPT_US = 60e6
local EXACT_MAX = 2 ^ 53 - 1
local TIME_DIGITS, SECOND_DIGITS = 16, 10

local ARGV, redis, tonumber, type = ARGV, redis, tonumber, type
local mark, token, kind = KEYS[1], ARGV[1], ARGV[2]
local commands = {}
local rest = 4
for number = 1, ARGV[3] + 0 do
  local count = ARGV[rest] + 0
  -- One unpack is faster than a loop, but its range takes two of the 7,999 places on the stack.
  local words = {unpack(ARGV, rest + 1, rest + (count < 7000 and count or 7000))}
  for at = 7001, count do
    words[at] = ARGV[rest + at]
  end
  commands[number] = words
  rest = rest + count + 1
end
local id, time, floor, prefix, check = unpack(ARGV, rest, rest + 4)
id = id ~= '' and id

local offered = token:find('^%d+$') and token + 0
if not (offered and offered >= 1 and offered <= EXACT_MAX) then
  return redis.error_reply('BAD_REQUEST the token must be a whole number from 1 to 2^53 - 1')
elseif kind ~= 'exclusive' and kind ~= 'shared' and kind ~= 'barrier' then
  return redis.error_reply('BAD_REQUEST the kind must be exclusive or shared')
elseif id and not (time and #time == TIME_DIGITS) then
  return redis.error_reply('BAD_REQUEST an id needs the time, in whole microseconds since 1970')
end

-- A driver puts its prefix before KEYS, but not into the commands, which are plain arguments. With
-- the prefix shop:, the key cursor arrives as shop:cursor, while SET cursor would write another key
-- than the program reads. So nothing runs unless each key of each command has the prefix.
if prefix and prefix ~= '' then
  local is_short = {}
  for number = 2, #KEYS do
    local key = KEYS[number]
    is_short[key:sub(1, #prefix) == prefix and key:sub(#prefix + 1) or key] = true
  end
  for number = 2, #KEYS do
    if KEYS[number]:sub(1, #prefix) == prefix then
      is_short[KEYS[number]] = nil
    end
  end
  for _, words in ipairs(commands) do
    local keys = redis.pcall('COMMAND', 'GETKEYS', unpack(words))
    local is_guess = keys.err and not keys.err:find('no key arguments')
    if is_guess then
      -- An ACL may forbid the question. The first argument and each declared key then count.
      keys = {words[2]}
      for at = 3, #words do
        keys[#keys + 1] = is_short[words[at]] and words[at] or nil
      end
    end
    for _, key in ipairs(keys) do
      if is_short[key] or key:sub(1, #prefix) ~= prefix then
        return {-1, prefix, key, is_guess and 1 or 0}
      end
    end
  end
end

-- The field call:ID has the time and then the token of the last call with that id. The fields id:1
-- to id:IDS list the ids, because the ACL may allow no scan. Without the field ids, there is one.
local field = id and 'call:' .. id or 'absent'
local held = redis.call('HMGET', mark, 'token', 'refused', 'shared_token', field, 'swept')
local seen, shared, last_call, swept = held[1] or '0', held[3], held[4], held[5]
local is_new_id = id and not last_call
local ids = 0

-- The id comes before the token: a call that has run must not be told that nothing was written.
-- All times have the same length, so they can be compared as text.
local record = id and time .. token
local is_repeat = last_call and record <= last_call
if is_new_id and (held[1] or shared) then
  local list = redis.call('HMGET', mark, 'ids', 'forgotten_token', 'forgotten_time', 'id:1',
    'forgotten_ever')
  ids = (list[1] or list[4] and 1 or 0) + 0
  is_repeat = list[2] and offered <= list[2] + 0
    and time + 0 <= list[offered == list[2] + 0 and 3 or 5] + 0
end
if is_repeat then
  return redis.error_reply('UNKNOWN_OUTCOME the call may have run before, and was not run again' ..
    (last_call and '' or '; if this recurs, check the clocks and acquire the lock anew'))
end

if check or not (floor or held[1] or shared or kind == 'barrier') then
  local info = redis.pcall('INFO', 'memory')
  local policy = type(info) == 'string' and info:match('maxmemory_policy:(allkeys%S*)')
  if policy then
    return redis.error_reply('BAD_REQUEST maxmemory-policy is ' .. policy .. ', so Redis may ' ..
      'evict a mark and then accept a stale token; set it to noeviction or a volatile-* policy')
  end
end

-- An exclusive token must reach both marks, a shared token only the exclusive one.
local writers, readers = seen == token and offered or seen + 0, shared and shared + 0 or 0
local highest = readers > writers and readers or writers
local least = kind == 'exclusive' and highest or writers
local is_stale = kind ~= 'barrier' and offered < least
local raises = kind == 'shared' and offered > readers or kind ~= 'shared' and offered > writers

-- At maxmemory Redis refuses a script's first write if it can use memory, but lets a script that
-- has begun to write go on. HDEL uses none, and the field does not exist. So refusals, barriers
-- and readers work at maxmemory.
if is_stale or (raises and kind ~= 'exclusive') then
  redis.pcall('HDEL', mark, 'absent')
end
if is_stale then
  -- The token is refused also when the refusal cannot be counted.
  redis.pcall('HINCRBY', mark, 'refused', 1)
  redis.pcall('HSET', mark, 'refused_token', token)
  return redis.error_reply(string.format('STALE_TOKEN the mark is %.0f', least))
elseif floor and floor ~= '' and floor ~= seen and floor ~= '0' and highest < floor + 0 then
  return redis.error_reply(string.format('LOST_MARK the mark is %.0f', highest))
end

-- One command stores the id and the mark. The token is stored as the text that has come.
local changes
if not id then
  changes = {}
elseif not is_new_id then
  changes = {field, record}
elseif ids == 0 then
  changes = {field, record, 'id:1', field}
else
  changes = {field, record, 'id:' .. ids + 1, field, 'ids', ids + 1}
end
local is_stored = not id
if raises then
  redis.call('HSET', mark, kind == 'shared' and 'shared_token' or 'token', token, unpack(changes))
  is_stored = true
elseif id then
  local reply = redis.pcall('HSET', mark, unpack(changes))
  is_stored = type(reply) == 'number'
  if not is_stored and not reply.err:find('OOM ') then
    return reply
  end
end

-- With each new id, and once a second, looks at the next ids in turn and removes expired ones.
if id and is_stored and (ids > 0 or swept and swept ~= time:sub(1, SECOND_DIGITS)) then
  local now = tonumber(time) or 0
  local state = redis.call('HMGET', mark, 'ids', 'cursor', 'forgotten_token', 'forgotten_time',
    'forgotten_ever')
  local ever = tonumber(state[5] or 0)
  local left, cursor = tonumber(state[1]), tonumber(state[2] or 0)
  local newest_token, newest_time = tonumber(state[3] or 0), tonumber(state[4] or 0)
  for _ = 1, math.min(is_new_id and 3 or 64, left) do
    cursor = cursor > 1 and cursor - 1 or left
    local names = redis.call('HMGET', mark, 'id:' .. cursor, 'id:' .. left)
    local call = redis.call('HMGET', mark, names[1])[1]
    local used, by = tonumber(call:sub(1, TIME_DIGITS)) or 0, call:sub(TIME_DIGITS + 1) + 0
    if used + ID_KEPT_US < now then
      ever = math.max(ever, used)
      if by > newest_token or (by == newest_token and used > newest_time) then
        newest_token, newest_time = by, used
      end
      redis.call('HSET', mark, 'id:' .. cursor, names[2])
      redis.call('HDEL', mark, names[1], 'id:' .. left)
      left = left - 1
    end
  end
  redis.call('HSET', mark, 'ids', left, 'cursor', cursor, 'swept', time:sub(1, SECOND_DIGITS),
    'forgotten_token', newest_token, 'forgotten_time', newest_time, 'forgotten_ever', ever)
end

local replies = {1, seen, held[2] or '0'}
local failure, stopped_at
for number = 1, #commands do
  local words = commands[number]
  local reply = redis.pcall(unpack(words))
  -- Lua rounds an integer above 2^53, so a counter is read again as text.
  local form = type(reply)
  if form == 'number' and (reply > EXACT_MAX or reply < -EXACT_MAX) then
    local name, key = words[1]:lower(), words[2]
    local text = name == 'hincrby' and redis.pcall('HMGET', key, words[3])[1]
      or (name:find('^incr') or name:find('^decr')) and redis.pcall('GET', key)
    reply = type(text) == 'string' and text or nil
  elseif form == 'table' and reply.err then
    failure, stopped_at = reply, number
    break
  elseif form == 'table' and reply[1] and type(reply[1]) == 'number' then
    for _, item in ipairs(reply) do
      reply = (type(item) ~= 'number' or math.abs(item) <= EXACT_MAX) and reply or nil
    end
  end
  if reply == nil then
    failure = redis.error_reply('INEXACT all commands have run, but the reply to command ' ..
      number .. ' has an integer above 2^53, which Lua would round')
  end
  replies[3 + number] = reply
end

-- At maxmemory the id is stored after commands that have passed, such as DEL or PUBLISH. If the
-- first has failed, a repeat does no harm.
if not is_stored and (stopped_at or 2) > 1 then
  redis.pcall('HDEL', mark, 'absent')
  redis.pcall('HSET', mark, unpack(changes))
end
return failure or replies
