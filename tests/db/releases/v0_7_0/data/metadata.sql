INSERT INTO "landed_meta" VALUES('promotions','[{"old_timeline":"00000009","marks":7,"lost_from":1000000,"copied_until":2000000}]');
INSERT INTO "landed_meta" VALUES('switchover','{"timeline":"0000000A","paused_at":3000000,"expires_at":123000000,"is_ready":true}');
INSERT INTO "landed_meta" VALUES('event_list_confirmed/stripe','1');
