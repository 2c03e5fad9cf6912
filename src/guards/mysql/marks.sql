-- What a MySQL or MariaDB database needs to check fencing tokens: two tables and a few procedures.
-- Run it with the command-line client, in the database that has your data. Running it again keeps
-- the marks and the grants.
--
-- MySQL cannot replace a procedure without a gap and the loss of its grants. So never edit a
-- released procedure: add one with a new name, and a row to holdfast_versions. Only an internal
-- procedure may be replaced, since it has no grants and its callers fail while it is missing.
-- Replace one that all earlier scripts create with IF NOT EXISTS, so that they cannot undo it.
--
--     CALL holdfast_guard('lock name', 41);         -- a writer, first in its transaction
--     CALL holdfast_guard_shared('lock name', 42);  -- a reader, first in its transaction
--     CALL holdfast_raise_mark('lock name', 43);    -- a barrier
--     CALL holdfast_require_guard('lock name');     -- in a trigger
--
-- Invariants:
-- 1. An admitted token >= the mark, and a writer's also >= the shared mark. No mark decreases.
-- 2. An admitted transaction locks the mark until it ends: a writer alone, readers together.
-- 3. Its snapshot contains the work of every writer that was admitted before it.
-- 4. A transaction that the guard refuses cannot write until it ends, also by an implicit commit.
-- 5. The trigger passes only the session that was the last to be admitted for its lock, and only
--    if it was admitted as a writer.
--
-- Invariant 4 does not hold if the server rejects or interrupts the CALL itself, or in an XA
-- transaction. The rollback also removes the caller's savepoints.

-- A procedure runs with the sql_mode of its creation, whatever the caller's is.
SET @holdfast_sql_mode = @@sql_mode, sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION';

-- The rows of one lock, by slot:
--   0        The mark. Every procedure locks this row first.
--   1 to 64  Tokens of readers, whose maximum is the shared mark. Readers use different rows so
--            that they need not wait for each other.
--   255      The end row, created with the mark. Its token 2^53 stops every search for a newer
--            token, which would otherwise lock the gap up to the next name.
CREATE TABLE IF NOT EXISTS holdfast_marks (
  -- UTF-8. VARBINARY has no collation and does not ignore trailing spaces.
  lock_name VARBINARY(512) NOT NULL,
  slot TINYINT UNSIGNED NOT NULL,
  token BIGINT NOT NULL,
  -- Slot 0: the writers' admissions so far. Slots 1 to 64: that number when the reader came.
  -- Slot 255: the writers' admissions, and the writes that the trigger has passed.
  writes BIGINT NOT NULL DEFAULT 0,
  -- Of the last writer. Slot 0: its @holdfast_session. Slot 255: its connection id and its token.
  writer_connection BIGINT UNSIGNED,
  writer_token BIGINT,
  PRIMARY KEY (lock_name, slot)
) ENGINE = InnoDB;

DELIMITER //

-- Internal: checks a call and converts its arguments. They arrive as LONGBLOB because the server
-- would round, truncate or replace characters to fit any other type.
CREATE PROCEDURE IF NOT EXISTS holdfast_validate(
  p_lock LONGBLOB, p_token LONGBLOB, OUT o_lock VARBINARY(512), OUT o_token BIGINT
) SQL SECURITY INVOKER BEGIN
  DECLARE v_number DECIMAL(65, 30) DEFAULT 0;
  DECLARE v_text TEXT CHARSET utf8mb4;
  IF p_lock IS NULL OR LENGTH(p_lock) NOT BETWEEN 1 AND 512 THEN
    SIGNAL SQLSTATE '22023' SET MESSAGE_TEXT = 'holdfast: give a lock name of 1 to 512 bytes';
  END IF;
  BEGIN
    DECLARE EXIT HANDLER FOR SQLEXCEPTION SET v_text = NULL;
    SET v_text = p_lock;
  END;
  -- Another encoding of a name would get a second mark, and may be valid UTF-8 by chance. MariaDB
  -- also accepts surrogates, which begin with ED A0 to ED BF.
  IF v_text IS NULL OR HEX(p_lock) REGEXP '^(..)*ED[AB]'
      OR (CHAR_LENGTH(v_text) < LENGTH(p_lock) AND LEFT(@@character_set_results, 4) <> 'utf8') THEN
    SIGNAL SQLSTATE '22023'
      SET MESSAGE_TEXT = 'holdfast: give the lock name in UTF-8, and connect with utf8mb4';
  END IF;
  -- Some drivers send numbers as DOUBLE, whose text has an exponent from 10^15 on.
  IF CONVERT(p_token USING latin1) REGEXP '^[0-9]{1,16}([.][0-9]{1,30})?(e15)?\\z' THEN
    SET v_number = p_token;
  END IF;
  IF v_number NOT BETWEEN 1 AND 9007199254740991 OR v_number <> FLOOR(v_number) THEN
    SIGNAL SQLSTATE '22023' SET MESSAGE_TEXT = 'holdfast: give an integer token from 1 to 2^53 - 1';
  END IF;
  -- The definer may be allowed to write on a replica, where a mark would stop no writer.
  IF CONCAT(@@global.read_only) NOT IN ('0', 'OFF') THEN
    SIGNAL SQLSTATE '25006' SET MESSAGE_TEXT = 'holdfast: the server is read-only; use the primary';
  END IF;
  SET o_lock = p_lock, o_token = v_number;
END//

-- Internal: raises HF001.
CREATE PROCEDURE IF NOT EXISTS holdfast_signal_stale(
  p_lock VARBINARY(512), p_token BIGINT, p_seen BIGINT
) SQL SECURITY INVOKER BEGIN
  -- A message has at most 128 characters, none of four bytes, so the name is last and in ASCII.
  DECLARE v_message VARCHAR(128) CHARSET utf8mb4;
  SET v_message = LEFT(CONCAT('STALE_TOKEN: token ', p_token, ' is stale, ', p_seen,
    ' was seen for lock ', REGEXP_REPLACE(CONVERT(p_lock USING utf8mb4), '[^ -~]', '?')), 128);
  SIGNAL SQLSTATE 'HF001' SET MESSAGE_TEXT = v_message;
END//

-- Internal: applies the rule, and stores the token or raises HF001. The rows of the lock exist.
CREATE PROCEDURE IF NOT EXISTS holdfast_judge(
  p_lock VARBINARY(512), p_token BIGINT, p_is_writer BOOLEAN
) SQL SECURITY INVOKER BEGIN
  DECLARE v_seen, v_admissions BIGINT;
  SELECT token, writes INTO v_seen, v_admissions FROM holdfast_marks
    WHERE lock_name = p_lock AND slot = 0 LOCK IN SHARE MODE;
  IF p_is_writer AND v_seen <= p_token THEN
    SELECT IF(slot = 255, 0, token) INTO v_seen FROM holdfast_marks FORCE INDEX (PRIMARY)
      WHERE lock_name = p_lock AND slot > 0 AND token > p_token
      ORDER BY slot LIMIT 1 LOCK IN SHARE MODE;
  END IF;
  IF v_seen > p_token THEN
    CALL holdfast_signal_stale(p_lock, p_token, v_seen);
  ELSEIF p_is_writer THEN
    -- A connection id recurs after a restart, on a replica and in a restored database, and it
    -- outlasts a reset by a pool. These 60 bits do neither.
    IF @holdfast_session IS NULL THEN
      SET @holdfast_session = CAST(CONV(LEFT(SHA2(UUID(), 256), 15), 16, 10) AS UNSIGNED);
    END IF;
    UPDATE holdfast_marks
      SET token = p_token, writes = writes + 1, writer_connection = @holdfast_session
      WHERE lock_name = p_lock AND slot = 0;
  ELSE
    INSERT INTO holdfast_marks (lock_name, slot, token, writes)
      VALUES (p_lock, 1 + CONNECTION_ID() % 64, p_token, v_admissions)
      ON DUPLICATE KEY UPDATE token = GREATEST(token, p_token), writes = v_admissions;
  END IF;
END//

-- Internal: invariant 5, for a connection that has the last writer's id. Raises HF002, or HF001 if
-- that writer's token is stale.
CREATE PROCEDURE IF NOT EXISTS holdfast_check_write(p_lock VARBINARY(512), p_token BIGINT)
SQL SECURITY INVOKER BEGIN
  DECLARE v_mark, v_admissions, v_session, v_slot, v_reader_token, v_is_reader BIGINT;
  SELECT token, writes, writer_connection INTO v_mark, v_admissions, v_session FROM holdfast_marks
    WHERE lock_name = p_lock AND slot = 0 LOCK IN SHARE MODE;
  IF (v_session = @holdfast_session) IS NOT TRUE THEN
    SIGNAL SQLSTATE 'HF002' SET MESSAGE_TEXT =
      'holdfast: write without holdfast_guard, or after the guarded transaction has ended';
  ELSEIF v_mark > p_token THEN
    CALL holdfast_signal_stale(p_lock, p_token, v_mark);
  END IF;
  -- Finds a reader that came after the writer, or else the end row.
  SELECT slot, token INTO v_slot, v_reader_token FROM holdfast_marks FORCE INDEX (PRIMARY)
    WHERE lock_name = p_lock AND slot > 0 AND (token > p_token OR writes = v_admissions)
    ORDER BY slot LIMIT 1 LOCK IN SHARE MODE;
  IF v_slot < 255 THEN
    -- The first of several readers need not be this connection, though it is one of them.
    SELECT COUNT(*) INTO v_is_reader FROM holdfast_marks
      WHERE lock_name = p_lock AND slot = 1 + CONNECTION_ID() % 64
        AND (token > p_token OR writes = v_admissions) LOCK IN SHARE MODE;
    IF v_reader_token > p_token AND NOT v_is_reader THEN
      CALL holdfast_signal_stale(p_lock, p_token, v_reader_token);
    END IF;
    SIGNAL SQLSTATE 'HF002' SET MESSAGE_TEXT =
      'holdfast: write after holdfast_guard_shared; upgrade the lease, and call holdfast_guard';
  END IF;
END//

-- Internal: the whole rule for writers and readers.
CREATE PROCEDURE IF NOT EXISTS holdfast_admit_session(
  p_lock LONGBLOB, p_token LONGBLOB, p_is_writer BOOLEAN
) SQL SECURITY INVOKER BEGIN
  DECLARE v_lock VARBINARY(512);
  DECLARE v_token, v_writes, v_visible_writes BIGINT;
  -- MySQL has no @@in_transaction, but both servers keep a savepoint only in a transaction.
  BEGIN
    DECLARE EXIT HANDLER FOR 1305 SIGNAL SQLSTATE '25000'
      SET MESSAGE_TEXT = 'holdfast: call the guard in a transaction, on the same connection';
    SAVEPOINT holdfast_probe;
    RELEASE SAVEPOINT holdfast_probe;
  END;
  BEGIN
    -- An error does not abort a transaction, and after a rollback alone the next write would
    -- commit by itself. The caller's COMMIT or ROLLBACK ends the read-only transaction.
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN
      ROLLBACK AND NO CHAIN NO RELEASE;
      START TRANSACTION READ ONLY;
      RESIGNAL;
    END;
    BEGIN
      -- This is how MariaDB's innodb_snapshot_isolation reports an old snapshot.
      DECLARE EXIT HANDLER FOR 1020 SET v_writes = NULL;
      CALL holdfast_validate(p_lock, p_token, v_lock, v_token);
      -- These lock existing rows, exclusively and shared, without changing them. A locking read
      -- of a missing row would lock a gap, and two first uses would deadlock.
      IF p_is_writer THEN
        INSERT INTO holdfast_marks (lock_name, slot, token)
          VALUES (v_lock, 0, 0), (v_lock, 255, 1 << 53) ON DUPLICATE KEY UPDATE token = token;
      ELSE
        INSERT IGNORE INTO holdfast_marks (lock_name, slot, token)
          VALUES (v_lock, 0, 0), (v_lock, 255, 1 << 53);
      END IF;
      CALL holdfast_judge(v_lock, v_token, p_is_writer);
      SELECT writes INTO v_writes FROM holdfast_marks
        WHERE lock_name = v_lock AND slot = 255 LOCK IN SHARE MODE;
    END;
    -- Invariant 3. Under REPEATABLE READ, holder 42 reads any table, which fixes its snapshot.
    -- Holder 41 then commits a deposit. Token 42 is valid, but its holder would read the old
    -- balance and overwrite the deposit. The locking read above counts 41's write, and this plain
    -- read does not. It must be a SELECT INTO, since a subquery of SET or IF is a locking read.
    -- It must precede any change to the end row, since a transaction sees the rows that it changed.
    SELECT COALESCE(SUM(writes), 0) INTO v_visible_writes FROM holdfast_marks
      WHERE lock_name = v_lock AND slot = 255;
    IF NOT (v_writes <=> v_visible_writes) THEN
      -- Libraries that retry a transaction look for 1213, the number of a deadlock.
      SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213,
        MESSAGE_TEXT = 'holdfast: the lock was used after this snapshot; retry the transaction';
    END IF;
    IF p_is_writer THEN
      UPDATE holdfast_marks
        SET writes = writes + 1, writer_connection = CONNECTION_ID(), writer_token = v_token
        WHERE lock_name = v_lock AND slot = 255;
    END IF;
  END;
END//

-- Internal: the procedures below have grants, so version 2 takes effect through these two, which
-- they call. The order matters: version 1's holdfast_admit also calls holdfast_refuse_stale.
DROP PROCEDURE IF EXISTS holdfast_admit//
CREATE PROCEDURE holdfast_admit(p_lock LONGBLOB, p_token LONGBLOB, p_is_writer BOOLEAN)
SQL SECURITY INVOKER CALL holdfast_admit_session(p_lock, p_token, p_is_writer)//

DROP PROCEDURE IF EXISTS holdfast_refuse_stale//
CREATE PROCEDURE holdfast_refuse_stale(p_lock VARBINARY(512), p_token BIGINT, p_is_writer BOOLEAN)
SQL SECURITY INVOKER CALL holdfast_check_write(p_lock, p_token)//

-- Admits a writer and raises the mark.
CREATE PROCEDURE IF NOT EXISTS holdfast_guard(p_lock LONGBLOB, p_token LONGBLOB)
SQL SECURITY DEFINER CALL holdfast_admit(p_lock, p_token, TRUE)//

-- Admits a reader and raises the shared mark.
CREATE PROCEDURE IF NOT EXISTS holdfast_guard_shared(p_lock LONGBLOB, p_token LONGBLOB)
SQL SECURITY DEFINER CALL holdfast_admit(p_lock, p_token, FALSE)//

-- A barrier: once it is committed, lower tokens are refused. It needs no transaction.
CREATE PROCEDURE IF NOT EXISTS holdfast_raise_mark(p_lock LONGBLOB, p_token LONGBLOB)
SQL SECURITY DEFINER BEGIN
  DECLARE v_lock VARBINARY(512);
  DECLARE v_token BIGINT;
  CALL holdfast_validate(p_lock, p_token, v_lock, v_token);
  INSERT INTO holdfast_marks (lock_name, slot, token)
    VALUES (v_lock, 0, v_token), (v_lock, 255, 1 << 53)
    ON DUPLICATE KEY UPDATE token = GREATEST(token, v_token);
END//

-- For triggers: passes only if this connection was the last writer to be admitted and its token is
-- still valid. That also protects a write whose transaction ended early, as by an implicit commit.
CREATE PROCEDURE IF NOT EXISTS holdfast_require_guard(p_lock LONGBLOB)
SQL SECURITY DEFINER BEGIN
  DECLARE v_mark, v_token BIGINT;
  SELECT SUM(token) INTO v_mark FROM holdfast_marks
    WHERE lock_name = p_lock AND slot = 0 FOR UPDATE;
  SELECT SUM(writer_token) INTO v_token FROM holdfast_marks
    WHERE lock_name = p_lock AND slot = 255 AND writer_connection = CONNECTION_ID() FOR UPDATE;
  IF v_token IS NULL THEN
    SIGNAL SQLSTATE 'HF002' SET MESSAGE_TEXT =
      'holdfast: write without holdfast_guard, or after the guarded transaction has ended';
  END IF;
  CALL holdfast_refuse_stale(p_lock, v_token, TRUE);
  -- Invariant 3 must cover this write too.
  UPDATE holdfast_marks SET writes = writes + 1 WHERE lock_name = p_lock AND slot = 255;
END//

DELIMITER ;

-- Comes last, so that a version is listed only once all its procedures exist.
CREATE TABLE IF NOT EXISTS holdfast_versions (
  version INT NOT NULL,
  PRIMARY KEY (version)
) ENGINE = InnoDB;
INSERT IGNORE INTO holdfast_versions VALUES (1), (2);
SET sql_mode = @holdfast_sql_mode;
