GRANT SELECT, INSERT, UPDATE, DELETE ON landed.landed_order_changes TO :"role";

GRANT EXECUTE ON FUNCTION landed.landed_block, landed.landed_unblock TO :"role";
