-- What a PostgreSQL database needs to check fencing tokens: two tables and a few functions, all in
-- the schema holdfast. Running it again changes nothing. It is one transaction.
--
-- The rule: in the same transaction as the write, and before it,
--     SELECT holdfast.guard('lock name', 41);
-- It locks the mark of the lock until the transaction ends, so no newer token can come in between,
-- and raises SQLSTATE HF001 when a newer one was seen. A shared lease says so, and commits:
--     SELECT holdfast.guard('lock name', 41, 'shared');
--
-- A role other than the owner needs these, and what this script grants to PUBLIC:
--     GRANT USAGE ON SCHEMA holdfast TO app;
--     GRANT SELECT, INSERT, UPDATE ON holdfast.marks TO app;
BEGIN;
-- Two programs that migrate at once would trip over each other's half.
SELECT pg_advisory_xact_lock(5210838291736);

-- IF NOT EXISTS would demand CREATE on the database even from the owner of the schema.
DO $do$ BEGIN
  IF to_regnamespace('holdfast') IS NULL THEN
    CREATE SCHEMA holdfast;
  END IF;
END $do$;

CREATE TABLE IF NOT EXISTS holdfast.marks (
  -- Names are compared bytewise, whatever the collation of the database is.
  lock_name text COLLATE "C" PRIMARY KEY CHECK (octet_length(lock_name) BETWEEN 1 AND 512),
  -- Highest exclusive or barrier token that was seen.
  token bigint NOT NULL CHECK (token BETWEEN 0 AND 9007199254740991),
  -- Stale tokens that holdfast.admit refused, the last of them, and when.
  refused bigint NOT NULL DEFAULT 0,
  refused_token bigint,
  refused_at timestamptz
);

-- Accepted tokens that did not change holdfast.marks. Readers hold the mark FOR SHARE and would
-- deadlock if they updated it, so transactions that overlap write to different slots here.
CREATE TABLE IF NOT EXISTS holdfast.admission_slots (
  lock_name text COLLATE "C",
  kind text CHECK (kind IN ('exclusive', 'shared')),
  slot integer,
  token bigint NOT NULL CHECK (token BETWEEN 0 AND 9007199254740991),
  PRIMARY KEY (lock_name, kind, slot)
);
-- last_value >= every committed slot. Unlike a row, a sequence is current in any snapshot.
CREATE SEQUENCE IF NOT EXISTS holdfast.last_slot MINVALUE 0;

-- These views give each role the access that it has to holdfast.marks, so it needs no other grant.
CREATE OR REPLACE VIEW holdfast.admissions AS
  SELECT lock_name, kind, slot, token FROM holdfast.admission_slots
  WHERE has_any_column_privilege('holdfast.marks', 'UPDATE') WITH CHECK OPTION;
-- Highest shared token that was seen.
CREATE OR REPLACE VIEW holdfast.shared_marks AS
  SELECT lock_name, max(token) AS token FROM holdfast.admission_slots
  WHERE kind = 'shared' AND has_any_column_privilege('holdfast.marks', 'SELECT')
  GROUP BY lock_name;

-- Locks the mark until the transaction ends and judges the token by the exclusive mark alone.
--
-- Do not edit the body of a function that was released. Earlier versions look for each of theirs,
-- under any name, and run their own script if one is missing.
CREATE OR REPLACE FUNCTION holdfast.admit_mark(
  p_lock text, p_token bigint, p_kind text DEFAULT 'exclusive',
  OUT is_accepted boolean, OUT seen bigint
) LANGUAGE plpgsql AS $$
BEGIN
  IF p_lock IS NULL OR p_token IS NULL OR p_token NOT BETWEEN 1 AND 9007199254740991 THEN
    RAISE EXCEPTION 'holdfast: give a lock and a token from 1 to 2^53 - 1, not % and %',
      p_lock, p_token USING ERRCODE = '22023';
  END IF;
  IF p_kind IS NULL OR p_kind NOT IN ('exclusive', 'shared') THEN
    RAISE EXCEPTION 'holdfast: guards take no % token, only exclusive and shared', p_kind
      USING ERRCODE = '22023';
  END IF;
  FOR attempt IN 1..2 LOOP
    IF p_kind = 'exclusive' THEN
      SELECT token INTO seen FROM holdfast.marks WHERE lock_name = p_lock FOR UPDATE;
    ELSE
      BEGIN
        -- FOR SHARE lets readers in beside one another and keeps a writer's raise out.
        SELECT token INTO seen FROM holdfast.marks WHERE lock_name = p_lock FOR SHARE;
        IF p_token < seen THEN
          RAISE SQLSTATE 'HF003';
        END IF;
      EXCEPTION WHEN SQLSTATE 'HF003' THEN
        -- The error gives the share back: two stale readers that kept theirs and both wanted to
        -- count would wait for each other.
        SELECT token INTO seen FROM holdfast.marks WHERE lock_name = p_lock FOR UPDATE;
      END;
    END IF;
    EXIT WHEN FOUND;
    INSERT INTO holdfast.marks (lock_name, token) VALUES (p_lock, 0) ON CONFLICT DO NOTHING;
  END LOOP;
  IF seen IS NULL THEN
    -- Another transaction made the row, and this one's snapshot is older: try again.
    RAISE EXCEPTION 'holdfast: the mark of % was made meanwhile', p_lock USING ERRCODE = '40001';
  END IF;
  is_accepted := p_token >= seen;
  IF NOT is_accepted THEN
    UPDATE holdfast.marks
      SET refused = refused + 1, refused_token = p_token, refused_at = clock_timestamp()
      WHERE lock_name = p_lock;
    RETURN;
  END IF;
  IF p_kind = 'exclusive' AND p_token > seen THEN
    UPDATE holdfast.marks SET token = p_token WHERE lock_name = p_lock;
  END IF;
  -- For holdfast.require_guard; forgotten when the transaction ends.
  PERFORM set_config('holdfast.admitted',
    coalesce(nullif(current_setting('holdfast.admitted', true), ''), ',')
      || encode(convert_to(p_lock, 'UTF8'), 'hex') || ',', true);
END $$;

-- Stores an accepted token in the first slot that needs no wait. The caller has locked the mark.
CREATE OR REPLACE FUNCTION holdfast.record_admission(p_lock text, p_token bigint, p_kind text)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  free_slot integer := 0;
BEGIN
  LOOP
    free_slot := free_slot + 1;
    BEGIN
      -- A writer is alone. A reader reserves the slot until its transaction ends.
      CONTINUE WHEN p_kind = 'shared' AND NOT pg_try_advisory_xact_lock(1213160532, free_slot);
      -- A writer's row changes even for the same token, for require_fresh_snapshot to find.
      INSERT INTO holdfast.admissions AS a VALUES (p_lock, p_kind, free_slot, p_token)
        ON CONFLICT (lock_name, kind, slot) DO UPDATE SET token = excluded.token
        WHERE a.token < excluded.token OR p_kind = 'exclusive';
      EXIT;
    EXCEPTION WHEN serialization_failure THEN
      -- The slot changed after this snapshot. For a slot that was never used, the cause is another.
      IF free_slot > (SELECT last_value FROM holdfast.last_slot) THEN
        RAISE;
      END IF;
    END;
  END LOOP;
  WHILE free_slot > (SELECT last_value FROM holdfast.last_slot) LOOP
    PERFORM nextval('holdfast.last_slot');
  END LOOP;
END $$;

-- From REPEATABLE READ up, raises 40001 if a token of this kind was recorded after the snapshot.
-- No SELECT can see such a row, but ON CONFLICT fails on it. The inserts are undone.
CREATE OR REPLACE FUNCTION holdfast.require_fresh_snapshot(p_lock text, p_kind text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF current_setting('transaction_isolation') NOT IN ('repeatable read', 'serializable') THEN
    RETURN;
  END IF;
  BEGIN
    INSERT INTO holdfast.admissions
      SELECT p_lock, p_kind, generate_series(1, last_value), 0 FROM holdfast.last_slot
      ON CONFLICT DO NOTHING;
    RAISE SQLSTATE 'HF003';
  EXCEPTION WHEN SQLSTATE 'HF003' THEN
    RETURN;
  END;
END $$;

-- The shared mark for a writer that has the mark FOR UPDATE. At SERIALIZABLE, a SELECT would take a
-- predicate lock on the rows of other locks too, and their writers would abort each other. ON
-- CONFLICT takes none, so it reads the rows there, and its changes are undone.
CREATE OR REPLACE FUNCTION holdfast.shared_mark_of(p_lock text, OUT mark bigint)
LANGUAGE plpgsql AS $$
BEGIN
  IF current_setting('transaction_isolation') <> 'serializable' THEN
    SELECT token INTO mark FROM holdfast.shared_marks WHERE lock_name = p_lock;
    RETURN;
  END IF;
  BEGIN
    WITH slots AS (
      INSERT INTO holdfast.admissions AS a
        SELECT p_lock, 'shared', generate_series(1, last_value), 0 FROM holdfast.last_slot
        ON CONFLICT (lock_name, kind, slot) DO UPDATE SET token = a.token RETURNING token
    )
    SELECT max(token) INTO mark FROM slots;
    RAISE SQLSTATE 'HF003';
  EXCEPTION WHEN SQLSTATE 'HF003' THEN
    RETURN;
  END;
END $$;

-- The whole rule: an exclusive token must also reach the shared mark. With p_raises, a refusal is
-- SQLSTATE HF001. PostgresGuard calls this directly, since an earlier script may replace admit.
CREATE OR REPLACE FUNCTION holdfast.admit_fence(
  p_lock text, p_token bigint, p_kind text, p_raises boolean,
  OUT is_accepted boolean, OUT seen bigint
) LANGUAGE plpgsql AS $$
DECLARE
  admitted_before text := coalesce(current_setting('holdfast.admitted', true), '');
  shared_mark bigint;
BEGIN
  SELECT * INTO is_accepted, seen FROM holdfast.admit_mark(p_lock, p_token, p_kind);
  IF p_kind = 'exclusive' THEN
    -- This transaction has the mark FOR UPDATE, so every earlier reader has ended.
    shared_mark := holdfast.shared_mark_of(p_lock);
    IF is_accepted AND p_token < shared_mark THEN
      -- Undoes what admit_mark did for an accepted token, and counts the refusal.
      is_accepted := false;
      PERFORM set_config('holdfast.admitted', admitted_before, true);
      UPDATE holdfast.marks SET token = seen,
        refused = refused + 1, refused_token = p_token, refused_at = clock_timestamp()
        WHERE lock_name = p_lock;
    END IF;
  END IF;
  IF NOT is_accepted THEN
    seen := greatest(seen, shared_mark);
    IF p_raises THEN
      RAISE EXCEPTION 'STALE_TOKEN: token % of lock % is stale, % was seen', p_token, p_lock, seen
        USING ERRCODE = 'HF001', HINT = 'The lease was lost. Stop, and acquire the lock anew.';
    END IF;
    RETURN;
  END IF;
  -- A reader or a new writer must not work on a snapshot from before the last write.
  IF p_kind = 'shared' OR p_token > seen THEN
    PERFORM holdfast.require_fresh_snapshot(p_lock, 'exclusive');
  END IF;
  IF p_kind = 'exclusive' THEN
    PERFORM holdfast.require_fresh_snapshot(p_lock, 'shared');
    -- For holdfast.require_exclusive; forgotten when the transaction ends.
    PERFORM set_config('holdfast.admitted_exclusive',
      coalesce(nullif(current_setting('holdfast.admitted_exclusive', true), ''), ',')
        || encode(convert_to(p_lock, 'UTF8'), 'hex') || ',', true);
  END IF;
  IF p_kind = 'shared' OR p_token = seen THEN
    PERFORM holdfast.record_admission(p_lock, p_token, p_kind);
  END IF;
END $$;

-- Locks the mark until the transaction ends and judges the token. Counts a refusal instead of
-- raising an error, so that the count stays when the caller commits.
CREATE OR REPLACE FUNCTION holdfast.admit(
  p_lock text, p_token bigint, p_kind text DEFAULT 'exclusive',
  OUT is_accepted boolean, OUT seen bigint
) LANGUAGE plpgsql AS $$
BEGIN
  SELECT * INTO is_accepted, seen FROM holdfast.admit_fence(p_lock, p_token, p_kind, false);
END $$;

-- For plain SQL: the mark, or an error that ends the transaction.
CREATE OR REPLACE FUNCTION holdfast.guard(
  p_lock text, p_token bigint, p_kind text DEFAULT 'exclusive'
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  found_accepted boolean;
  found_seen bigint;
BEGIN
  SELECT is_accepted, seen INTO found_accepted, found_seen
    FROM holdfast.admit(p_lock, p_token, p_kind);
  IF NOT found_accepted THEN
    RAISE EXCEPTION 'STALE_TOKEN: token % of lock % is stale, % was seen',
      p_token, p_lock, found_seen
      USING ERRCODE = 'HF001', HINT = 'The lease was lost. Stop, and acquire the lock anew.';
  END IF;
  RETURN found_seen;
END $$;

-- A barrier: from now on tokens below it are refused.
CREATE OR REPLACE FUNCTION holdfast.raise_mark(p_lock text, p_token bigint)
RETURNS bigint LANGUAGE sql AS $$
  INSERT INTO holdfast.marks AS m (lock_name, token) VALUES (p_lock, p_token)
    ON CONFLICT (lock_name) DO UPDATE SET token = greatest(m.token, excluded.token)
    RETURNING token;
$$;

-- As a trigger it refuses writes that came without a token at all; see holdfast.protect.
-- It guards against forgetting, not against a user who means to get round it.
CREATE OR REPLACE FUNCTION holdfast.require_guard() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF position(',' || encode(convert_to(TG_ARGV[0], 'UTF8'), 'hex') || ','
      IN coalesce(current_setting('holdfast.admitted', true), '')) = 0 THEN
    RAISE EXCEPTION 'holdfast: write to %.% without holdfast.guard(%, token) before it',
      TG_TABLE_SCHEMA, TG_TABLE_NAME, quote_literal(TG_ARGV[0]) USING ERRCODE = 'HF002';
  END IF;
  -- A BEFORE ROW trigger that returns NULL would skip the row.
  IF TG_LEVEL = 'STATEMENT' THEN
    RETURN NULL;
  ELSIF TG_OP = 'DELETE' THEN
    RETURN OLD;
  END IF;
  RETURN NEW;
END $$;

-- As a trigger it refuses writes that came without an exclusive token.
CREATE OR REPLACE FUNCTION holdfast.require_exclusive() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF position(',' || encode(convert_to(TG_ARGV[0], 'UTF8'), 'hex') || ','
      IN coalesce(current_setting('holdfast.admitted_exclusive', true), '')) = 0 THEN
    RAISE EXCEPTION 'holdfast: write to %.% without an exclusive token of lock %',
      TG_TABLE_SCHEMA, TG_TABLE_NAME, quote_literal(TG_ARGV[0]) USING ERRCODE = 'HF002';
  END IF;
  IF TG_OP = 'DELETE' THEN
    RETURN OLD;
  END IF;
  RETURN NEW;
END $$;

-- Protects a table as the protect with two arguments does, but can let readers write too:
--     SELECT holdfast.protect('accounts', 'lock name', refuse_shared => false);
CREATE OR REPLACE FUNCTION holdfast.protect(p_table regclass, p_lock text, refuse_shared boolean)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  member regclass;
BEGIN
  IF refuse_shared IS NULL THEN
    RAISE EXCEPTION 'holdfast: give refuse_shared as true or false' USING ERRCODE = '22023';
  END IF;
  PERFORM holdfast.protect(p_table, p_lock);
  FOR member IN
    WITH RECURSIVE tree (id) AS (
      SELECT p_table::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id
    ) SELECT id FROM tree
  LOOP
    EXECUTE format('DROP TRIGGER IF EXISTS holdfast_guard_exclusive ON %s', member);
    CONTINUE WHEN NOT refuse_shared;
    EXECUTE format('CREATE TRIGGER holdfast_guard_exclusive'
      ' BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON %s'
      ' FOR EACH STATEMENT EXECUTE FUNCTION holdfast.require_exclusive(%L)', member, p_lock);
  END LOOP;
  IF (SELECT relkind FROM pg_class WHERE oid = p_table) <> 'p' THEN
    RETURN;
  END IF;
  EXECUTE format('DROP TRIGGER IF EXISTS holdfast_guard_rows_exclusive ON %s', p_table);
  IF refuse_shared THEN
    EXECUTE format('CREATE TRIGGER holdfast_guard_rows_exclusive AFTER INSERT OR UPDATE OR DELETE'
      ' ON %s FOR EACH ROW EXECUTE FUNCTION holdfast.require_exclusive(%L)', p_table, p_lock);
  END IF;
END $$;

-- The grants on the schema and on holdfast.marks decide who can use these. The functions run with
-- the privileges of their caller.
GRANT SELECT ON holdfast.shared_marks TO PUBLIC;
GRANT SELECT, INSERT, UPDATE ON holdfast.admissions TO PUBLIC;
GRANT SELECT, USAGE ON SEQUENCE holdfast.last_slot TO PUBLIC;
GRANT EXECUTE ON FUNCTION holdfast.admit_mark, holdfast.admit_fence, holdfast.record_admission,
  holdfast.require_fresh_snapshot, holdfast.shared_mark_of TO PUBLIC;

-- Second part. A schema that has everything above needs only the rest of this script.

-- Installs require_guard on a table and on all its partitions and child tables.
-- A statement trigger fires only for the table that the statement names, so each gets its own.
-- Partitions that are added later inherit the row trigger, which covers all but TRUNCATE.
CREATE OR REPLACE FUNCTION holdfast.attach_require_guard(p_table regclass, p_lock text)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  member regclass;
BEGIN
  IF p_table IS NULL OR p_lock IS NULL THEN
    RAISE EXCEPTION 'holdfast: give a table and a lock' USING ERRCODE = '22023';
  END IF;
  FOR member IN
    WITH RECURSIVE tree (id) AS (
      SELECT p_table::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id
    ) SELECT id FROM tree
  LOOP
    EXECUTE format('DROP TRIGGER IF EXISTS holdfast_guard ON %s', member);
    EXECUTE format('CREATE TRIGGER holdfast_guard BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE'
      ' ON %s FOR EACH STATEMENT EXECUTE FUNCTION holdfast.require_guard(%L)', member, p_lock);
  END LOOP;
  IF (SELECT relkind FROM pg_class WHERE oid = p_table) = 'p' THEN
    EXECUTE format('DROP TRIGGER IF EXISTS holdfast_guard_rows ON %s', p_table);
    EXECUTE format('CREATE TRIGGER holdfast_guard_rows AFTER INSERT OR UPDATE OR DELETE'
      ' ON %s FOR EACH ROW EXECUTE FUNCTION holdfast.require_guard(%L)', p_table, p_lock);
  END IF;
END $$;

GRANT EXECUTE ON FUNCTION holdfast.attach_require_guard TO PUBLIC;

-- Makes a table, its partitions and its child tables refuse writes without an exclusive token:
--     SELECT holdfast.protect('accounts', 'lock name');
-- The comment tells a table whose exclusive trigger was removed from one that never had it.
CREATE OR REPLACE FUNCTION holdfast.protect(p_table regclass, p_lock text)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  member regclass;
BEGIN
  PERFORM holdfast.attach_require_guard(p_table, p_lock);
  FOR member IN
    WITH RECURSIVE tree (id) AS (
      SELECT p_table::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id
    ) SELECT id FROM tree
  LOOP
    EXECUTE format('COMMENT ON TRIGGER holdfast_guard ON %s IS %L', member,
      'Readers may write only after holdfast.protect with refuse_shared => false.');
    EXECUTE format('DROP TRIGGER IF EXISTS holdfast_guard_exclusive ON %s', member);
    EXECUTE format('CREATE TRIGGER holdfast_guard_exclusive'
      ' BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON %s'
      ' FOR EACH STATEMENT EXECUTE FUNCTION holdfast.require_exclusive(%L)', member, p_lock);
  END LOOP;
  IF (SELECT relkind FROM pg_class WHERE oid = p_table) = 'p' THEN
    EXECUTE format('DROP TRIGGER IF EXISTS holdfast_guard_rows_exclusive ON %s', p_table);
    EXECUTE format('CREATE TRIGGER holdfast_guard_rows_exclusive AFTER INSERT OR UPDATE OR DELETE'
      ' ON %s FOR EACH ROW EXECUTE FUNCTION holdfast.require_exclusive(%L)', p_table, p_lock);
  END IF;
END $$;

-- Keeps last_slot >= every slot when rows are copied without the sequence, as logical replication
-- does. A check would otherwise miss the readers in higher slots.
--
-- The row trigger follows each copied row. If the copy ran no triggers, the sequence is still
-- unused. Every statement that reads it for a check inserts slots, so the statement trigger comes
-- first, and sets it to the highest slot in one step.
CREATE OR REPLACE FUNCTION holdfast.cover_slots() RETURNS trigger LANGUAGE plpgsql
SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  highest integer;
BEGIN
  IF TG_LEVEL = 'ROW' THEN
    WHILE NEW.slot > (SELECT last_value FROM holdfast.last_slot) LOOP
      PERFORM nextval('holdfast.last_slot');
    END LOOP;
  ELSIF (SELECT last_value FROM holdfast.last_slot) = 0 THEN
    SELECT max(slot) INTO highest FROM holdfast.admission_slots;
  END IF;
  IF highest IS NULL THEN
    RETURN NULL;
  END IF;
  BEGIN
    -- Without this lock, a late setval could lower the sequence. The error gives the lock back.
    PERFORM pg_advisory_xact_lock(1213160532, 0);
    PERFORM setval('holdfast.last_slot', highest) FROM holdfast.last_slot WHERE last_value = 0;
    RAISE SQLSTATE 'HF003';
  EXCEPTION WHEN SQLSTATE 'HF003' THEN
    RETURN NULL;
  END;
END $$;
GRANT EXECUTE ON FUNCTION holdfast.cover_slots TO PUBLIC;

DO $do$ BEGIN
  IF NOT EXISTS (SELECT FROM pg_trigger WHERE tgfoid = 'holdfast.cover_slots'::regproc) THEN
    CREATE TRIGGER cover_copied_slots BEFORE INSERT ON holdfast.admission_slots
      FOR EACH STATEMENT EXECUTE FUNCTION holdfast.cover_slots();
    CREATE TRIGGER cover_slot AFTER INSERT ON holdfast.admission_slots
      FOR EACH ROW WHEN (NEW.token > 0) EXECUTE FUNCTION holdfast.cover_slots();
    -- A subscription runs only such triggers.
    ALTER TABLE holdfast.admission_slots ENABLE ALWAYS TRIGGER cover_slot;
  END IF;
END $do$;

-- Repairs a copy that was used before it had those triggers. The first nextval returns 0.
DO $do$ BEGIN
  PERFORM nextval('holdfast.last_slot')
    FROM holdfast.last_slot, (SELECT max(slot) AS highest FROM holdfast.admission_slots) AS slots,
      generate_series(last_value, highest) WHERE last_value < highest;
END $do$;

-- Locks on rows.
--
-- Invariant: a write passes only in the transaction that holds the mark of its lock for a writer.
-- admit_fence lists those locks in a setting that ends with the transaction, as the mark's row lock
-- does. For example, a driver repeats an UPDATE on a connection whose previous transaction guarded
-- the same lock. The list is empty again, so the UPDATE fails.
CREATE OR REPLACE FUNCTION holdfast.require(p_lock text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF p_lock IS NULL OR position(',' || encode(convert_to(p_lock, 'UTF8'), 'hex') || ','
      IN coalesce(current_setting('holdfast.admitted_exclusive', true), '')) = 0 THEN
    RAISE EXCEPTION 'holdfast: this transaction has checked no exclusive token of lock %',
      quote_nullable(p_lock) USING ERRCODE = 'HF002',
      HINT = 'Call the guard first, and write in the same transaction on the same connection.';
  END IF;
END $$;

-- CREATE OR REPLACE drops a function's settings, so the end of this script must restore them.
DO $do$ BEGIN
  PERFORM set_config('holdfast.was_pinned', 'on', true) FROM pg_proc
    WHERE oid = to_regproc('holdfast.require_row') AND proconfig IS NOT NULL;
END $do$;

-- As a trigger it requires the lock whose name is a prefix followed by the value of a column:
--     CREATE TRIGGER guarded AFTER INSERT OR UPDATE OR DELETE ON accounts
--     FOR EACH ROW EXECUTE FUNCTION holdfast.require_row('accounts/', 'id');
CREATE OR REPLACE FUNCTION holdfast.require_row() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  old_key text;
  new_key text;
BEGIN
  IF TG_LEVEL <> 'ROW' OR TG_NARGS <> 2 THEN
    RAISE EXCEPTION 'holdfast: trigger % needs FOR EACH ROW, a prefix and a column', TG_NAME
      USING ERRCODE = '22023';
  END IF;
  EXECUTE format('SELECT ($1).%1$I::text, ($2).%1$I::text', TG_ARGV[1])
    INTO old_key, new_key USING OLD, NEW;
  IF TG_OP <> 'INSERT' THEN
    PERFORM holdfast.require(TG_ARGV[0] || old_key);
  END IF;
  IF TG_OP = 'DELETE' THEN
    RETURN OLD;
  END IF;
  PERFORM holdfast.require(TG_ARGV[0] || new_key);
  RETURN NEW;
END $$;
GRANT EXECUTE ON FUNCTION holdfast.require, holdfast.require_row TO PUBLIC;

-- Makes require_row print a key alike in every session. Otherwise sessions in two time zones could
-- write one row under two locks.
CREATE OR REPLACE FUNCTION holdfast.pin_key_format() RETURNS void LANGUAGE sql AS $$
  ALTER FUNCTION holdfast.require_row() SET TimeZone = 'UTC' SET DateStyle = 'ISO'
    SET IntervalStyle = 'postgres' SET extra_float_digits = 1 SET bytea_output = 'hex'
    SET lc_monetary = 'C';
$$;
-- It runs with the privileges of its caller, so it succeeds only for the owner.
GRANT EXECUTE ON FUNCTION holdfast.pin_key_format TO PUBLIC;

-- If that could change a name which programs already use, it is left to the owner, and the guard's
-- weaknesses() reports the table. Each argument of a trigger ends with a zero byte.
DO $do$ BEGIN
  IF current_setting('holdfast.was_pinned', true) = 'on' OR NOT EXISTS (
    SELECT FROM pg_trigger JOIN pg_attribute ON attrelid = tgrelid
      JOIN pg_type y ON y.oid = atttypid
    WHERE tgfoid = 'holdfast.require_row'::regproc
      AND substring(tgargs FROM position(decode('00', 'hex') IN tgargs) + 1)
        = convert_to(attname::text, getdatabaseencoding()) || decode('00', 'hex')
      AND typoutput::text ~ '^(date|timestamp|interval|float|cash|bytea|array|(multi)?range|record)'
  ) THEN
    PERFORM holdfast.pin_key_format();
  END IF;
END $do$;

COMMIT;
