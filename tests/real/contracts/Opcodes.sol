// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.31;

/// Uses opcodes of London (BASEFEE), Shanghai (PUSH0), Cancun (TSTORE, TLOAD, MCOPY) and Osaka (CLZ).
contract Opcodes {
    uint256 public leadingZeros;

    function count(uint256 value) external {
        assembly {
            tstore(0, add(value, basefee()))
            mstore(0, tload(0))
            mcopy(32, 0, 32)
            sstore(leadingZeros.slot, clz(mload(32)))
        }
    }
}
