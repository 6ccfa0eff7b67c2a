//! A minimal eBPF assembler (RFC 9669).
//!
//! There are no labels: a jump can only exit the program, which passes the packet on to the network stack.

use std::os::fd::{AsRawFd, BorrowedFd};

/// An instruction in the kernel's encoding.
#[derive(Clone, Copy, Debug)]
#[repr(C)]
pub(super) struct Instruction {
    code: u8,
    registers: u8,
    offset: i16,
    immediate: i32,
}

/// Helpers take arguments in `R1` to `R5`, clobber them, and return in `R0`. `R10` is the frame pointer.
#[derive(Clone, Copy, Debug)]
#[repr(u8)]
pub(super) enum Register {
    R0,
    R1,
    R2,
    R3,
    R4,
    R5,
    R6,
    R7,
    R8,
    R9,
    R10,
}

/// The second operand of an instruction.
#[derive(Clone, Copy, Debug)]
pub(super) enum Operand {
    Register(Register),
    Immediate(i32),
    /// The address in a register plus an offset. Used only for the arguments of helper calls.
    Address(Register, i16),
}

impl From<Register> for Operand {
    fn from(register: Register) -> Self {
        Self::Register(register)
    }
}

impl From<i32> for Operand {
    fn from(number: i32) -> Self {
        Self::Immediate(number)
    }
}

/// Base register, offset and width.
#[derive(Clone, Copy, Debug)]
pub(super) struct MemoryOperand(pub(super) Register, pub(super) i16, pub(super) Width);

/// Access widths and their opcode bits.
#[derive(Clone, Copy, Debug)]
#[repr(u8)]
pub(super) enum Width {
    U8 = 0x10,
    U16 = 0x08,
    U32 = 0x00,
    U64 = 0x18,
}

/// 64-bit ALU opcodes.
#[derive(Clone, Copy, Debug)]
#[repr(u8)]
pub(super) enum Operation {
    Add = 0x07,
    Multiply = 0x27,
    And = 0x57,
    ShiftLeft = 0x67,
    ShiftRight = 0x77,
    Move = 0xb7,
}

/// Unsigned conditional jump opcodes.
#[derive(Clone, Copy, Debug)]
#[repr(u8)]
pub(super) enum Comparison {
    Equal = 0x15,
    GreaterOrEqual = 0x35,
    NotEqual = 0x55,
    /// Only the lower 32 bits are compared.
    NotEqual32 = 0x56,
}

/// 64-bit atomic opcodes.
#[derive(Clone, Copy, Debug)]
pub(super) enum Atomic {
    /// Adds the register to memory; the register receives the old value.
    FetchAdd = 0x01,
    /// Stores the register if memory equals `R0`; `R0` receives the old value.
    CompareAndSwap = 0xf1,
}

/// ALU and jump opcode bit: the source operand is a register.
const SOURCE_REGISTER: u8 = 0x08;

#[derive(Default)]
pub(super) struct Assembler {
    instructions: Vec<Instruction>,
    /// Indices of the jumps to the early exit.
    exit_jumps: Vec<usize>,
}

impl Assembler {
    pub(super) fn alu(&mut self, to: Register, operation: Operation, operand: impl Into<Operand>) {
        self.with_operand(operation as u8, to, operand.into());
    }

    pub(super) fn load(&mut self, to: Register, MemoryOperand(base, offset, width): MemoryOperand) {
        self.push(0x61 | width as u8, (to, base), offset, 0);
    }

    pub(super) fn store(&mut self, MemoryOperand(base, offset, width): MemoryOperand, from: Register) {
        self.push(0x63 | width as u8, (base, from), offset, 0);
    }

    pub(super) fn load_be(&mut self, to: Register, memory: MemoryOperand) {
        self.load(to, memory);
        self.swap(to, memory.2);
    }

    /// Stores in network byte order, clobbering the register.
    pub(super) fn store_be(&mut self, memory: MemoryOperand, from: Register) {
        self.swap(from, memory.2);
        self.store(memory, from);
    }

    pub(super) fn atomic(
        &mut self,
        operation: Atomic,
        MemoryOperand(base, offset, _): MemoryOperand,
        source: Register,
    ) {
        self.push(0xdb, (base, source), offset, operation as i32);
    }

    pub(super) fn load_map(&mut self, to: Register, map: BorrowedFd<'_>) {
        // Source register 1 (`BPF_PSEUDO_MAP_FD`) marks the immediate as a map descriptor. The instruction takes two
        // slots.
        self.push(0x18, (to, Register::R1), 0, map.as_raw_fd());
        self.push(0, (Register::R0, Register::R0), 0, 0);
    }

    /// Calls a kernel helper. Arguments are moved into `R1` to `R5` in order, so none may read a register that an
    /// earlier one overwrites.
    pub(super) fn call(&mut self, helper: i32, arguments: &[Operand]) {
        use Register::{R0, R1, R2, R3, R4, R5};
        for (to, argument) in [R1, R2, R3, R4, R5].into_iter().zip(arguments) {
            self.alu(to, Operation::Move, *argument);
        }
        self.push(0x85, (R0, R0), 0, helper);
    }

    pub(super) fn exit_if(&mut self, left: Register, comparison: Comparison, right: impl Into<Operand>) {
        self.with_operand(comparison as u8, left, right.into());
        self.exit_jumps.push(self.instructions.len() - 1);
    }

    /// Completes the program. It returns `R0` if it runs to its end, and `early_exit_code` if an `exit_if` jump is
    /// taken.
    pub(super) fn finish(mut self, early_exit_code: i32) -> Vec<Instruction> {
        self.exit();
        for at in std::mem::take(&mut self.exit_jumps) {
            let distance = i16::try_from(self.instructions.len() - at - 1);
            self.instructions[at].offset = distance.expect("jump offset fits in i16");
        }
        self.alu(Register::R0, Operation::Move, early_exit_code);
        self.exit();
        self.instructions
    }

    fn exit(&mut self) {
        self.push(0x95, (Register::R0, Register::R0), 0, 0);
    }

    /// Converts between host and network byte order.
    fn swap(&mut self, register: Register, width: Width) {
        let bits = match width {
            Width::U8 => return,
            Width::U16 => 16,
            Width::U32 => 32,
            Width::U64 => 64,
        };
        self.push(0xdc, (register, Register::R0), 0, bits);
    }

    fn with_operand(&mut self, code: u8, to: Register, operand: Operand) {
        match operand {
            Operand::Register(from) => self.push(code | SOURCE_REGISTER, (to, from), 0, 0),
            Operand::Immediate(number) => self.push(code, (to, Register::R0), 0, number),
            Operand::Address(base, offset) => {
                self.with_operand(code, to, base.into());
                self.alu(to, Operation::Add, i32::from(offset));
            }
        }
    }

    fn push(&mut self, code: u8, (to, from): (Register, Register), offset: i16, immediate: i32) {
        let (low, high) = if cfg!(target_endian = "little") { (to, from) } else { (from, to) };
        self.instructions.push(Instruction { code, registers: (high as u8) << 4 | low as u8, offset, immediate });
    }
}
